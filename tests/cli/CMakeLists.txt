# The command line as a user runs it.
hql_python_test(cli SCRIPT cli_test.py LABELS cli memory)
hql_python_test(cli_settings SCRIPT settings_test.py LABELS cli memory)
hql_python_test(cli_check_config SCRIPT check_config_test.py LABELS cli memory)
hql_python_test(cli_config_inputs SCRIPT config_inputs_test.py LABELS cli memory)
hql_python_test(cli_from_hiqlite SCRIPT from_hiqlite_test.py LABELS cli)
hql_python_test(cli_habits SCRIPT habits_test.py LABELS cli memory)
hql_python_test(cli_completion SCRIPT completion_test.py LABELS cli)
hql_python_test(cli_streams SCRIPT streams_test.py LABELS cli)
