# A build for glibc 2.28: scripts/packages --portable uses it. The compiler, glibc and the libraries are conda-forge's, in build/portable-root.
cmake_path(SET root NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../build/portable-root)
set(CMAKE_C_COMPILER ${root}/bin/x86_64-conda-linux-gnu-gcc)
set(CMAKE_CXX_COMPILER ${root}/bin/x86_64-conda-linux-gnu-g++)

set(CMAKE_FIND_ROOT_PATH ${root})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_LIBDIR} ${root}/lib/pkgconfig)
unset(ENV{PKG_CONFIG_PATH})

# The libstdc++ of an old system is too old, so the program has its own, as the extension has.
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static-libstdc++ -static-libgcc -Wl,--as-needed")
# Timed waits follow the monotonic clock, as in every other build (pthread.h in this folder).
set(CMAKE_CXX_FLAGS_INIT "-isystem \"${CMAKE_CURRENT_LIST_DIR}\" -D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT")
