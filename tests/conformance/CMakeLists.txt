# scripts/conformance runs this program. The Python tests run the suite.
hive_test_program(hive_conformance_driver SOURCES drivers/cpp_driver.cpp LINKS hive::client nlohmann_json::nlohmann_json)
