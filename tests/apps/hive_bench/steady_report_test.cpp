#include "apps/hive-bench/steady_report.hpp"

#include <catch2/catch.hpp>

using namespace hive::bench;

namespace {

/// Two and a half minutes at two tasks a second. Tasks start after 1 ms, but after 50 ms from second 60 to 75. Memory
/// is flat, and the files grow by 1 MB with each of the ten samples.
steady_record record_with_a_pause() {
  steady_record record{.rate = 2, .retention_seconds = 30, .tasks = 300, .backup = {"Backup", 75, 90}};
  for (std::uint64_t index = 0; index < record.tasks; ++index)
    record.runs.add(index, index >= 120 && index < 150 ? 50'000'000 : 1'000'000, true);
  for (int number = 1; number <= 10; ++number)
    record.samples.push_back({.seconds = 15.0 * number, .memory_bytes = 3e6, .disk_bytes = 1e6 * number});
  return record;
}

}  // namespace

TEST_CASE("a pause shows in the minute and the sample in which its tasks were due") {
  const auto record = record_with_a_pause();
  figures taken;
  add_steady_figures(taken, record);
  CHECK(taken.at("steady_minute_01_dispatch_p99_us") == 1'000);
  CHECK(taken.at("steady_minute_02_dispatch_p99_us") == 50'000);
  CHECK(taken.at("steady_minute_03_dispatch_p99_us") == 1'000);
  CHECK_FALSE(taken.contains("steady_minute_04_dispatch_p99_us"));
  CHECK(taken.at("steady_worst_minute_dispatch_p99_us") == 50'000);
  std::vector<double> maxima;
  for (const auto& sample : describe_samples(record))
    maxima.push_back(sample.at("dispatch_max_us").get<double>() / 1e3);
  CHECK(maxima == std::vector<double>{1, 1, 1, 1, 50, 1, 1, 1, 1, 1});
}

TEST_CASE("growth compares the end of a run with the time before its backup") {
  figures taken;
  add_steady_figures(taken, record_with_a_pause());
  CHECK(taken.at("steady_memory_growth_ratio") == 1);
  CHECK(taken.at("steady_disk_growth_ratio") == 2);
  CHECK(taken.at("steady_disk_max_bytes") == 1e7);
  CHECK(taken.at("steady_backup_seconds") == 15);
}

TEST_CASE("a plot scales its lines to linear and logarithmic axes") {
  using Catch::Contains;
  const auto svg = to_svg(plot_samples(record_with_a_pause()));
  CHECK_THAT(svg, Contains("<title>Steady state on one node: 2 tasks a second</title>"));
  // The time axis runs from x = 56 to 740. The latency axis has 1 ms at y = 196, and 100 ms at y = 76.
  CHECK_THAT(svg, Contains("329.6,196.0 398.0,94.1 466.4,196.0"));
  // The axis of the file size has 0 at y = 520, and 15 MB at y = 400.
  CHECK_THAT(svg, Contains("124.4,512.0 192.8,504.0") && Contains("740.0,440.0"));
  CHECK_THAT(svg, Contains("<rect x=\"398.0\" y=\"76\" width=\"68.4\""));
}
