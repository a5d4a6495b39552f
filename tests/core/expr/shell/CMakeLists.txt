hive_test(shell_tests SOURCES bash_test.cpp process_template_test.cpp restricted_quote_test.cpp shell_property_test.cpp
          literal_values_test.cpp strict_shell_test.cpp LINKS hive::expr)
