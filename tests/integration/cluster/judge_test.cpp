#include "tests/integration/cluster/judge.hpp"

#include <catch2/catch.hpp>
#include <sstream>

using namespace hive::test;

namespace {

using lines = std::vector<std::string>;

std::vector<judge::attempt> record_of(const std::string& text) {
  std::istringstream stream{text};
  return judge::read_record(stream, {{7, 150}}, 1'000);
}

/// Turns of 100 ms, one for each letter of `order`, which is repeated `times` times.
void add_turns(std::vector<judge::attempt>& attempts, const std::string& order, int times) {
  for (int round = 0; round < times; ++round) {
    for (const char group : order) {
      const auto start_us = static_cast<std::int64_t>(attempts.size()) * 100'000;
      attempts.push_back({attempts.size(), 1, std::string(1, group), start_us, start_us + 90'000, false});
    }
  }
}

}  // namespace

TEST_CASE("the judge finds more attempts at once than a limit allows") {
  auto attempts =
      record_of("start 1 1 a 5 100\nstart 2 1 a 6 190\nend 1 1 a 5 200\nstart 3 1 b 5 200\nend 2 1 a 6 300\n");
  CHECK(judge::check_concurrency(attempts, "a", 2).empty());
  CHECK(judge::check_concurrency(attempts, "a", 1) ==
        lines{"a allows 1 at once, but attempt 1 of task 2 started beside attempt 1 of task 1"});
  attempts.front().is_given_up = true;
  CHECK(judge::check_concurrency(attempts, "a", 1).empty());
}

TEST_CASE("the judge ends an unfinished attempt only when its worker was killed") {
  CHECK(judge::check_retries(record_of("start 1 1 a 7 100\nstart 1 2 a 6 200\n")).empty());
  CHECK(judge::check_retries(record_of("start 1 1 a 5 100\nstart 1 2 a 6 200\n")) ==
        lines{"attempt 2 of task 1 started beside attempt 1 of task 1"});
}

TEST_CASE("the judge finds a step that runs again or changes its value after it has returned") {
  const auto judged = [](const std::string& text) {
    std::istringstream record{text};
    return judge::check_steps(record);
  };
  CHECK(judged("ran t 1 a 5\nran t 3 a 6\ngot t 3 a 6\nran t 2 a 7\ngot t 4 a 6\nran u 4 a 8\n").empty());
  CHECK(judged("ran t 1 a 5\ngot t 1 a 5\nran t 2 a 6\n") == lines{"the step a of t ran again after it had returned"});
  CHECK(judged("got t 1 a 5\ngot t 2 a 6\n") == lines{"the step a of t returned two values"});
}

TEST_CASE("the judge finds a newcomer that starves the other tenants") {
  const std::vector<judge::tenant> tenants{{"a", 1, 0}, {"b", 2, 0}, {"n", 1, 9'000'000}};
  std::vector<judge::attempt> attempts;
  add_turns(attempts, "abb", 30);
  CHECK(judge::check_shares(attempts, tenants).back() == "n never ran");
  auto unfair = attempts;
  add_turns(attempts, "nabb", 30);
  CHECK(judge::check_shares(attempts, tenants).empty());
  add_turns(unfair, "n", 30);
  add_turns(unfair, "nabb", 30);
  CHECK(judge::check_shares(unfair, tenants) == lines{"n got over 270 ms more than its share beside a within 300 ms",
                                                      "n got over 270 ms more than its share beside b within 300 ms"});
}

TEST_CASE("the judge does not charge outages to the tenant that happened to run before them") {
  std::vector<judge::attempt> attempts;
  add_turns(attempts, "abb", 5);
  for (std::size_t turn = 1; turn < attempts.size(); ++turn) {
    const auto outages_us = static_cast<std::int64_t>((turn + 2) / 3) * 4'000'000;  // one after each turn of a
    attempts[turn].start_us += outages_us;
    attempts[turn].end_us += outages_us;
  }
  CHECK(judge::check_shares(attempts, {{"a", 1, 0}, {"b", 2, 0}}).empty());
}

TEST_CASE("the judge finds a scheduled time that is missing or repeated") {
  CHECK(judge::check_firings("s", {{5'000, 1}, {1'000, 1}, {2'000, 3}}, 1'000).empty());
  CHECK(judge::check_firings("s", {{1'000, 1}, {3'000, 1}}, 1'000) == lines{"s neither fired nor skipped 2000"});
  CHECK(judge::check_firings("s", {{1'000, 2}, {2'000, 1}}, 1'000) == lines{"s reported 2000 twice"});
}

TEST_CASE("the judge finds an overbooked pool and a GPU that was given out twice") {
  const std::map<std::string, double> sizes{{"memory", 100}, {"gpus", 2}, {"gpus[0]", 1}, {"gpus[1]", 1}};
  auto attempts = record_of("start 1 1 a 5 100\nstart 2 1 a 5 190\nend 1 1 a 5 200\nstart 3 1 a 5 200\n");
  const auto judged = [&](const std::string& text) {
    std::istringstream shares{text};
    return judge::check_resources(attempts, shares, sizes);
  };
  const auto fine = judged("1 1 5 gpus 1.5 0 1\n2 1 5 gpus 0.5 1\n3 1 5 gpus 1 0\n");
  CHECK(fine.wrong.empty());
  CHECK(fine.granted == 3);
  CHECK(judged("1 1 5 gpus 1 0\n2 1 6 gpus 1 0\n").wrong.empty());  // on two workers
  CHECK(judged("1 1 5 gpus 1 0\n2 1 5 gpus 0.5 0\n").wrong == lines{"attempt 1 of task 2 overbooked gpus[0]"});
  CHECK(judged("1 1 5 gpus 1 7\n").wrong == lines{"attempt 1 of task 1 overbooked gpus[7]"});
  const std::string too_much = "1 1 5 memory 60\n2 1 5 memory 41\n";
  CHECK(judged(too_much).wrong == lines{"attempt 1 of task 2 overbooked memory"});
  attempts.front().is_given_up = true;
  CHECK(judged(too_much).wrong.empty());
  CHECK(judged(too_much).overlaps_of_given_up == 1);
}
