# Coverage-guided fuzzers: libFuzzer with address and undefined-behaviour sanitizers (clang). docs/internals/testing.md, "Fuzzers".
# The product's libraries of this build stay as they are: what the targets need is compiled once more here, instrumented.
if(NOT HQL_FUZZ)
  return()
endif()

# fuzz_code(<folder> SOURCES a.cc ... DEPS base ...): files of <folder>, instrumented, as the target fuzz_<folder>.
# APART: each file stays an object of its own. Some of them use SQLite, which most targets do not have.
set(FUZZ_SANITIZE -fsanitize=address ${HQL_UNDEFINED})
function(fuzz_code folder)
  cmake_parse_arguments(ARG "APART" "" "SOURCES;DEPS;LIBS" ${ARGN})
  list(TRANSFORM ARG_SOURCES PREPEND ${CMAKE_SOURCE_DIR}/${folder}/)
  string(REPLACE "/" "_" name ${folder})
  add_library(fuzz_${name} STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_compile_options(fuzz_${name} PRIVATE ${FUZZ_SANITIZE} -fsanitize=fuzzer-no-link)
  target_link_libraries(fuzz_${name} PUBLIC hql_flags ${ARG_LIBS})
  foreach(dep ${ARG_DEPS})
    target_link_libraries(fuzz_${name} PUBLIC fuzz_${dep})
  endforeach()
  if(NOT ARG_APART)
    hql_together(fuzz_${name})
  endif()
endfunction()

fuzz_code(base SOURCES text/base64.cc bytes.cc check.cc checksum.cc code.cc env.cc error_bytes.cc fault.cc text/json.cc text/json_writer.cc
          log.cc os/descriptors.cc os/posix_env.cc result.cc text/percent.cc thread_lane.cc text/utc_time.cc value.cc
          text/c_locale.cc text/json_place.cc text/repeated_keys.cc text/text_reader.cc text/utf8.cc LIBS PkgConfig::SSL)
fuzz_code(base/text SOURCES msgpack_scan.cc msgpack_writer.cc DEPS base LIBS PkgConfig::MSGPACK)
fuzz_code(raft SOURCES configuration.cc hard_state.cc message.cc DEPS base)
fuzz_code(pages SOURCES body.cc name.cc patch.cc sums.cc sums_file.cc tx.cc DEPS base LIBS PkgConfig::LZ4)
fuzz_code(wal SOURCES batch.cc dump.cc format.cc format1.cc log.cc migration.cc open.cc recovery.cc replay.cc segment.cc DEPS base)
fuzz_code(net SOURCES address.cc peer/connection.cc peer/connection_read.cc peer/connection_tls.cc peer/connection_write.cc crypto.cc
          peer/handshake.cc local/local_wire.cc loop_lane.cc local/request_stream.cc stream.cc tls/tls_errors.cc
          tls/tls_stream.cc peer/wire.cc
          DEPS base LIBS PkgConfig::UV PkgConfig::SSL)
fuzz_code(node SOURCES config/config.cc config/config_file.cc config/config_keys.cc config/config_text.cc config/config_value.cc
          config/config_variables.cc storage/data_dir.cc storage/format1.cc cluster/hello.cc storage/identity.cc storage/meta.cc
          config/hiqlite_keys.cc storage/listed.cc storage/migration.cc storage/shared_file.cc write/lease_frames.cc
          read/lease_message.cc config/config_doubts.cc storage/own_files.cc
          DEPS cache raft wal pages base)
fuzz_code(cache SOURCES caches.cc command.cc counters.cc locks.cc removals.cc saved.cc state.cc table.cc topics.cc DEPS base LIBS PkgConfig::ZSTD)
fuzz_code(kv SOURCES clock.cc comparison.cc core.cc message.cc placement.cc requests.cc store.cc DEPS base)
fuzz_code(exec/migrations SOURCES up_part.cc DEPS base)
fuzz_code(exec/hiqlite_files SOURCES formats.cc DEPS base)
fuzz_code(exec APART SOURCES json.cc request.cc results.cc sandbox/sql_outline.cc DEPS base)
fuzz_code(exec/transfer APART SOURCES csv/csv_dialect.cc csv/csv_file.cc csv/csv_header.cc csv/csv_layout.cc csv/csv_records.cc csv/csv_text.cc
          csv/csv_types.cc csv/csv_values.cc json/json_key.cc json/json_objects.cc conversions.cc options.cc report.cc table.cc
          DEPS exec LIBS ${CSV})
fuzz_code(server SOURCES api/hrana/body.cc api/rqlite/sql_body.cc http/auth/users.cc DEPS exec base_text)
fuzz_code(server/backup SOURCES cron.cc s3/s3_credential_source.cc s3/s3_range.cc s3/s3_settings.cc s3/s3_xml.cc file_copy.cc keys.cc
          restore/hiqlite_backup.cc DEPS base LIBS PkgConfig::SODIUM)
fuzz_code(server/activity SOURCES rows.cc DEPS exec)
fuzz_code(cli SOURCES serve/cgroup.cc)
fuzz_code(tests/wal SOURCES disk_env.cc DEPS base)
add_library(fuzz_disk ALIAS fuzz_tests_wal)
fuzz_code(tests/sim SOURCES seams/sim_disk.cc seams/sim_env.cc seams/sim_file.cc DEPS base)
add_library(fuzz_sim ALIAS fuzz_tests_sim)
fuzz_code(vfs APART SOURCES mapped/mappings.cc mapped/path_record.cc mapped/pattern.cc mapped/placeholder.cc pipeline/group.cc shim/blind_insert.cc
          shim/names.cc read_level.cc shim/running_statement.cc sqlite_api.cc DEPS pages base)
add_library(fuzz_elf STATIC EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/ext/preload/image.c ${CMAKE_SOURCE_DIR}/ext/preload/sqlite_finder.c)
target_compile_definitions(fuzz_elf PRIVATE _GNU_SOURCE)
target_include_directories(fuzz_elf PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_options(fuzz_elf PRIVATE -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all)
fuzz_code(server/rpc SOURCES attached_call.cc call.cc turn_call.cc DEPS exec node)

# Between the targets and libFuzzer, without and with the planted bugs.
foreach(suffix "" _canary)
  add_library(fuzz_main${suffix} OBJECT EXCLUDE_FROM_ALL fuzz.cc)
  target_compile_options(fuzz_main${suffix} PRIVATE ${FUZZ_SANITIZE} -fsanitize=fuzzer-no-link)
  target_link_libraries(fuzz_main${suffix} PUBLIC hql_flags)
endforeach()
target_compile_definitions(fuzz_main_canary PRIVATE HQL_FUZZ_CANARY=1)

add_custom_target(fuzz)
# fuzz_target(<name> SOURCES ... [DEPS ...] [LIBS ...] [FLAGS ...] RUNS n CANARY_RUNS n LENGTH n): the fuzzer fuzz_<name>, and the same with
# its planted bug; two ctest entries. RUNS: inputs besides the corpus. CANARY_RUNS: of one search (fuzz.py). LENGTH: of the longest input.
function(fuzz_target name)
  cmake_parse_arguments(ARG "" "RUNS;CANARY_RUNS;LENGTH" "SOURCES;DEPS;LIBS;FLAGS" ${ARGN})
  add_library(fuzz_${name}_code OBJECT EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_compile_options(fuzz_${name}_code PRIVATE ${FUZZ_SANITIZE} -fsanitize=fuzzer-no-link ${ARG_FLAGS})
  target_link_libraries(fuzz_${name}_code PUBLIC hql_flags ${ARG_LIBS})
  foreach(dep ${ARG_DEPS} base)
    target_link_libraries(fuzz_${name}_code PUBLIC fuzz_${dep})
  endforeach()
  foreach(suffix "" _canary)
    add_executable(fuzz_${name}${suffix} EXCLUDE_FROM_ALL)
    target_link_libraries(fuzz_${name}${suffix} PRIVATE fuzz_main${suffix} fuzz_${name}_code)
    target_link_options(fuzz_${name}${suffix} PRIVATE ${FUZZ_SANITIZE} -fsanitize=fuzzer)
    add_dependencies(fuzz fuzz_${name}${suffix})
  endforeach()
  set(script ${CMAKE_CURRENT_SOURCE_DIR}/fuzz.py)
  set(common --corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} --length ${ARG_LENGTH})
  hql_add_test(fuzz_${name} LABELS fuzz COMMAND /usr/bin/python3 -B ${script} $<TARGET_FILE:fuzz_${name}> ${common} --runs ${ARG_RUNS})
  hql_add_test(fuzz_${name}_canary LABELS fuzz
    COMMAND /usr/bin/python3 -B ${script} $<TARGET_FILE:fuzz_${name}_canary> ${common} --runs ${ARG_CANARY_RUNS} --canary)
endfunction()

fuzz_target(base_json SOURCES base_json.cc RUNS 10000 CANARY_RUNS 50000 LENGTH 1024)
fuzz_target(pages_entry SOURCES pages_entry.cc DEPS pages RUNS 20000 CANARY_RUNS 50000 LENGTH 2048)
fuzz_target(pages_patch SOURCES pages_patch.cc DEPS pages RUNS 10000 CANARY_RUNS 50000 LENGTH 1024)
fuzz_target(raft_codec SOURCES raft_codec.cc DEPS raft RUNS 30000 CANARY_RUNS 500000 LENGTH 1024)
fuzz_target(pages_sums SOURCES pages_sums.cc DEPS pages disk RUNS 1000 CANARY_RUNS 25000 LENGTH 2048)
fuzz_target(wal_format SOURCES wal_format.cc DEPS wal RUNS 5000 CANARY_RUNS 25000 LENGTH 8192)
fuzz_target(wal_log SOURCES wal_log.cc DEPS wal disk RUNS 1000 CANARY_RUNS 25000 LENGTH 4096)
fuzz_target(node_codec SOURCES node_codec.cc DEPS node RUNS 30000 CANARY_RUNS 50000 LENGTH 1024)
fuzz_target(format1 SOURCES format1.cc DEPS node RUNS 10000 CANARY_RUNS 50000 LENGTH 1024)
fuzz_target(cache_command SOURCES cache_command.cc DEPS cache RUNS 20000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(kv_frame SOURCES kv_frame.cc DEPS kv RUNS 5000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(exec_request SOURCES exec_request.cc DEPS exec RUNS 30000 CANARY_RUNS 50000 LENGTH 1024)
fuzz_target(exec_outline SOURCES exec_outline.cc DEPS exec exec_migrations RUNS 10000 CANARY_RUNS 50000 LENGTH 256)
fuzz_target(exec_json SOURCES exec_json.cc DEPS exec vfs RUNS 10000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(transfer_text SOURCES transfer_text.cc DEPS exec_transfer LIBS PkgConfig::SQLITE RUNS 5000 CANARY_RUNS 50000 LENGTH 256)
fuzz_target(http_sql SOURCES http_sql.cc DEPS server RUNS 10000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(http_hrana SOURCES http_hrana.cc DEPS server RUNS 10000 CANARY_RUNS 50000 LENGTH 64)
fuzz_target(http_users SOURCES http_users.cc DEPS server RUNS 10000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(config SOURCES config.cc DEPS node RUNS 3000 CANARY_RUNS 50000 LENGTH 2048)
fuzz_target(s3_answers SOURCES s3_answers.cc DEPS server_backup RUNS 10000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(activity_rows SOURCES activity_rows.cc DEPS server_activity RUNS 5000 CANARY_RUNS 50000 LENGTH 128)
fuzz_target(cgroup SOURCES cgroup.cc DEPS cli RUNS 5000 CANARY_RUNS 50000 LENGTH 128)
fuzz_target(cron SOURCES cron.cc DEPS server_backup RUNS 2000 CANARY_RUNS 50000 LENGTH 64)
fuzz_target(hiqlite_files SOURCES hiqlite_files.cc DEPS exec_hiqlite_files server_backup RUNS 5000 CANARY_RUNS 50000 LENGTH 2560)
fuzz_target(vfs_names SOURCES vfs_names.cc DEPS vfs LIBS PkgConfig::SQLITE RUNS 10000 CANARY_RUNS 50000 LENGTH 256)
fuzz_target(vfs_mapped SOURCES vfs_mapped.cc DEPS vfs LIBS PkgConfig::SQLITE RUNS 10000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(sqlite_finder SOURCES sqlite_finder.cc DEPS elf RUNS 20000 CANARY_RUNS 50000 LENGTH 4096)
fuzz_target(rpc_turn SOURCES rpc_turn.cc DEPS server_rpc vfs RUNS 20000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(net_wire SOURCES net_wire.cc DEPS net RUNS 30000 CANARY_RUNS 50000 LENGTH 512)
fuzz_target(net_stream SOURCES net_stream.cc DEPS net FLAGS -fno-access-control RUNS 1000 CANARY_RUNS 12500 LENGTH 1024)
fuzz_target(node_data_dir SOURCES node_data_dir.cc DEPS node sim RUNS 200 CANARY_RUNS 5000 LENGTH 256)
