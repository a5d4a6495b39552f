hive_test(http_tests SOURCES server_test.cpp LINKS hive::http nlohmann_json::nlohmann_json)
