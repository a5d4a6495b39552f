# hive_instructions: the workload of scripts/dev/benchmarks/count-instructions.
hive_program(hive_instructions SOURCES instruction_workload.cpp LINKS hive::core hive::persistence)
set_target_properties(hive_instructions PROPERTIES EXCLUDE_FROM_ALL ON)

# hive_micro: Google Benchmark micro-benchmarks, so that a regression shows where it is. docs/internals/benchmark-tool.md says more.
option(HIVE_BENCH "Offer the micro-benchmarks (target hive_micro)" ON)
find_package(benchmark QUIET)
if(NOT HIVE_BENCH OR NOT benchmark_FOUND)
  return()
endif()

hive_program(hive_micro SOURCES core_bench.cpp storage_bench.cpp codec_bench.cpp
             LINKS hive::core hive::persistence hive::messages benchmark::benchmark_main)
# Only when asked for: scripts/test need not wait for it.
set_target_properties(hive_micro PROPERTIES EXCLUDE_FROM_ALL ON)
