hive_test(gateway_tests PRECOMPILED actor_tests
          SOURCES documents_test.cpp json_pool_test.cpp portable_document_test.cpp query_test.cpp
                  remote_worker_test.cpp request_rate_test.cpp routes_test.cpp
          LINKS hive::gateway hive_test_fake_node)
target_compile_definitions(gateway_tests PRIVATE HIVE_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}")
