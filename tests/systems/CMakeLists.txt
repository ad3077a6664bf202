# The scripts and the build on systems other than this one. `scripts/soak debian compilers` runs the long tests itself, to show their progress.
hql_python_test(systems_scripts SCRIPT test_scripts.py LABELS house)
hql_python_test(systems_debian SCRIPT test_debian.py LABELS soak)
hql_python_test(systems_compilers SCRIPT test_compilers.py LABELS soak)
