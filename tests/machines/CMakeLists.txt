# Real processes on machines that differ from a developer's: in kernel, locale, namespaces, volumes and network.
add_library(large_pages MODULE large_pages.c)
target_compile_definitions(large_pages PRIVATE _GNU_SOURCE)
target_compile_options(large_pages PRIVATE -Wall -Wextra -Wshadow)
add_dependencies(unit_tests large_pages)
