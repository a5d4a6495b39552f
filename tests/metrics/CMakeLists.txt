hive_test(metrics_tests SOURCES activity_file_test.cpp activity_test.cpp gzip_test.cpp node_probe_test.cpp page_server_test.cpp reference_test.cpp scrape_test.cpp
                                type_activity_test.cpp
          LINKS hive::free_ports hive::metrics ZLIB::ZLIB)
target_compile_definitions(metrics_tests PRIVATE HIVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
hive_script_test(NAME monitoring_queries
                 COMMAND ${hive_test_python} -B -m pytest -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/queries_test.py)
