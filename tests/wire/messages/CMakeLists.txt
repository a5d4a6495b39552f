hive_test(messages_tests PRECOMPILED actor_tests SOURCES message_types_test.cpp network_loop_test.cpp LINKS hive::messages)
