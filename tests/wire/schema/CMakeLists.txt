hive_test(schema_tests PRECOMPILED actor_tests SOURCES access_test.cpp json_reader_test.cpp json_limits_test.cpp message_json_test.cpp operations_test.cpp
          scoped_operations_test.cpp LINKS hive::schema hive::messages)
