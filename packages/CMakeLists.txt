# What `cmake --install` puts where, and the packages of Debian that `cpack` makes of it: libsqlite3-mod-hiqlite (the extension) and hiqlite (the program
# with its service). scripts/packages builds these and those of the languages.
set(HQL_LIBDIR lib/${CMAKE_LIBRARY_ARCHITECTURE})
install(TARGETS hiqlite_stub hiqlite_core LIBRARY DESTINATION ${HQL_LIBDIR} COMPONENT extension)
install(FILES c/hiqlite.h DESTINATION include COMPONENT extension)
install(TARGETS hiqlite_preload LIBRARY DESTINATION ${HQL_LIBDIR} COMPONENT program)
install(TARGETS hiqlite RUNTIME DESTINATION bin COMPONENT program)
set(completion ${CMAKE_SOURCE_DIR}/cli/completion/hiqlite)
install(FILES ${completion}.bash DESTINATION share/bash-completion/completions RENAME hiqlite COMPONENT program)
install(FILES ${completion}.fish DESTINATION share/fish/vendor_completions.d COMPONENT program)
# Below /usr, Debian's zsh reads only the second folder.
foreach(folder site-functions vendor-completions)
  install(FILES ${completion}.zsh DESTINATION share/zsh/${folder} RENAME _hiqlite COMPONENT program)
endforeach()
install(FILES debian/hiqlite.sysusers DESTINATION lib/sysusers.d RENAME hiqlite.conf COMPONENT program)
install(FILES prometheus/alerts.yml DESTINATION share/hiqlite/prometheus COMPONENT program)
configure_file(install_service.cmake install_service.cmake @ONLY)
install(SCRIPT ${CMAKE_CURRENT_BINARY_DIR}/install_service.cmake COMPONENT program)

# What the package of a language has, when it is built from the source (pyproject.toml, scripts/bundle).
install(TARGETS hiqlite_stub hiqlite_core hiqlite_preload hiqlite
  LIBRARY DESTINATION lib COMPONENT bundle EXCLUDE_FROM_ALL
  RUNTIME DESTINATION bin COMPONENT bundle EXCLUDE_FROM_ALL)

# The manual page is made from `hiqlite --help`, so that it cannot be out of date.
set(page ${CMAKE_CURRENT_BINARY_DIR}/hiqlite.1)
add_custom_command(OUTPUT ${page} COMMAND ${HQL_PYTHON} -B ${CMAKE_SOURCE_DIR}/scripts/man.py $<TARGET_FILE:hiqlite> ${page}
  DEPENDS hiqlite ${CMAKE_SOURCE_DIR}/scripts/man.py ${CMAKE_SOURCE_DIR}/scripts/command_help.py VERBATIM)
if(NOT CMAKE_CROSSCOMPILING AND NOT HQL_SANITIZE)
  set(by_default ALL)
endif()
add_custom_target(manual ${by_default} DEPENDS ${page})
install(FILES ${page} DESTINATION share/man/man1 COMPONENT program OPTIONAL)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_VENDOR "libhiqlite")
set(CPACK_PACKAGE_CONTACT "The authors of libhiqlite <hiqlite@example.org>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "SQLite, replicated")
set(CPACK_COMPONENTS_ALL extension program)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_ENABLE_COMPONENT_DEPENDS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CMAKE_LIBRARY_OUTPUT_DIRECTORY})
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_EXTENSION_PACKAGE_NAME libsqlite3-mod-hiqlite)
set(CPACK_COMPONENT_EXTENSION_DESCRIPTION "SQLite extension that replicates databases\n In the sqlite3 shell: .load libhiqlite")
set(CPACK_DEBIAN_EXTENSION_PACKAGE_RECOMMENDS "libcurl4")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_NAME hiqlite)
set(CPACK_COMPONENT_PROGRAM_DESCRIPTION "Replicated SQLite as a service, and its command line")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS "libsqlite3-mod-hiqlite (= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_RECOMMENDS "sqlite3, libfuse3-3 | libfuse3-4")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA "${CMAKE_CURRENT_SOURCE_DIR}/debian/postinst;${CMAKE_CURRENT_SOURCE_DIR}/debian/prerm;${CMAKE_CURRENT_SOURCE_DIR}/debian/conffiles")
include(CPack)
