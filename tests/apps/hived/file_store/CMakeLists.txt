hive_test(file_store_tests PRECOMPILED actor_tests SOURCES file_operations_test.cpp folder_store_test.cpp s3_access_test.cpp LINKS hive::actors hive::file_store)
