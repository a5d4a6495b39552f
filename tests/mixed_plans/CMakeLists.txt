# Only one source needs the actors' headers. The others are optimized, because they run millions of commands.
hive_test_library(hive_test_node_front PRECOMPILED actors SOURCES simulation/node_front.cpp LINKS hive::actors)

file(GLOB mixed_plan_sources CONFIGURE_DEPENDS *.cpp */*.cpp)
list(FILTER mixed_plan_sources EXCLUDE REGEX "/node_front\\.cpp$")
hive_test(mixed_plan_tests PRECOMPILED property_tests SOURCES ${mixed_plan_sources}
          LINKS hive_test_node_front nlohmann_json::nlohmann_json)
