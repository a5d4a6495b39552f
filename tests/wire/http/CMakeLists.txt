hive_test(http_tests SOURCES job_queue_test.cpp server_test.cpp
          LINKS hive::http Boost::headers nlohmann_json::nlohmann_json)
