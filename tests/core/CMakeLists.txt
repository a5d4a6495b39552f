file(GLOB model_sources CONFIGURE_DEPENDS model/*.cpp)
list(FILTER model_sources EXCLUDE REGEX "_test\\.cpp$")
hive_test_library(hive_test_model PRECOMPILED rules SOURCES ${model_sources} LINKS hive::core)
target_compile_definitions(hive_test_model PRIVATE HIVE_COMMAND_GRAMMAR="${CMAKE_CURRENT_SOURCE_DIR}/model/grammar")

file(GLOB example_tests CONFIGURE_DEPENDS */*_test.cpp)
list(FILTER example_tests EXCLUDE REGEX "/core/(expr|cron)/[^/]+$")
# Tests with models that run very many times are optimised; the others compile faster without.
set(property_pattern "(random|property|task_array|cost|rules_level)[^/]*$")
set(property_tests ${example_tests})
list(FILTER property_tests INCLUDE REGEX ${property_pattern})
list(FILTER example_tests EXCLUDE REGEX ${property_pattern})

hive_batch(admission calls plans queries records)
hive_batch(arrays bulk checker definitions explain journal rows tasks time)
hive_batch(attempts machine schedules sharing tables workflows)
hive_batch(files plan_validation recovery resources scenarios state steps validation views webhooks workers)
add_library(core_example_tests OBJECT)
hive_sources(core_example_tests ${example_tests} scenarios/scenario.cpp)
target_link_libraries(core_example_tests PRIVATE hive_test_model hive_catch)
target_compile_definitions(core_example_tests PRIVATE HIVE_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")
hive_warnings(core_example_tests)
hive_precompiled(core_example_tests tests)

# The optimised objects are linked first, so that their copies of inline functions are the ones that run.
hive_test(core_tests PRECOMPILED property_tests
          SOURCES ${property_tests} plans/random_plan.cpp plans/rules_model.cpp plans/plan_life.cpp
          LINKS core_example_tests hive_test_model)
if(HIVE_SANITIZE)
  # 22,000 sequences a part take longer than a test may when instrumented; HIVE_PROPERTY_SEQUENCES asks for more.
  target_compile_definitions(core_tests PRIVATE HIVE_PROPERTY_SEQUENCES_DEFAULT=2200)
elseif(HIVE_QUICK)
  target_compile_definitions(core_tests PRIVATE HIVE_PROPERTY_SEQUENCES_DEFAULT=3500)
endif()

# For scripts/dev/releases/test-arm64: only the recorded digests, which build in a fraction of the time of core_tests.
if(CMAKE_CROSSCOMPILING)
  hive_test_program(digest_tests PRECOMPILED tests SOURCES machine/rules_level_test.cpp LINKS hive_test_main hive_test_model)
endif()
