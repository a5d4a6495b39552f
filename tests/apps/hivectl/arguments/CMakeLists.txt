hive_test(hivectl_arguments_tests SOURCES typed_arguments_test.cpp LINKS hive::hivectl_commands hive::executor)
