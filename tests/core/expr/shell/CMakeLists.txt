hive_test(shell_tests SOURCES process_template_test.cpp shell_property_test.cpp LINKS hive::expr)
