# scripts/conformance runs these programs. The Python tests run the suite.
hive_test_program(hive_conformance_driver SOURCES drivers/cpp_driver.cpp LINKS hive::client nlohmann_json::nlohmann_json)
hive_test_program(hive_conformance_app_driver SOURCES drivers/cpp_app_driver.cpp
  LINKS hive::client nlohmann_json::nlohmann_json)
