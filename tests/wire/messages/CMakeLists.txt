hive_test(messages_tests PRECOMPILED actor_tests SOURCES message_types_test.cpp LINKS hive::messages)
