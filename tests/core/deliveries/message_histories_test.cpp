// Random histories of three senders and one entity, judged by what the entity has handled.
#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <string>
#include <vector>

#include "core/records/untaken_signals.hpp"
#include "core/state/task_state.hpp"
#include "tests/core/deliveries/deliveries_fixture.hpp"
#include "tests/core/model/random_source.hpp"

namespace hive::core {
namespace {

/// Sender `s` sends the numbers s * 100 + 1, 2, ...: odd ones as signals, and even ones as requests that are echoed.
struct message_history : deliveries_fixture {
  static constexpr std::uint32_t messages = 6;

  explicit message_history(std::uint64_t seed) : random(seed) {
    for (std::uint64_t& id : senders) id = run();
  }

  [[nodiscard]] std::uint64_t entity() const {
    const auto found = read_published(0);
    return found ? found->task_id() : 0;
  }

  /// Replays the function, and so repeats all its records, up to its next new one.
  void run_sender(std::size_t index) {
    const std::uint64_t id = senders.at(index);
    if (!is_held(task(id).state())) return;
    for (std::uint32_t count = 1; count <= messages; ++count) {
      const bool is_ask = count % 2 == 0;
      const std::string value = std::to_string(index * 100 + count);
      const std::uint32_t known = task(id).journal().entries();
      v1::TaskReport made = message(id, is_ask ? ask_named(count) : step_named("send", count), 0, value);
      if (is_ask) made.mutable_record()->mutable_deliver()->set_timeout_ms(hour_ms);
      const v1::JournalEntry entry = recorded(id, made);
      if (!is_closed(entry)) return suspend(id, {entry.key()});
      if (entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED) return confirm(id);
      if (entry.outcome() != v1::JournalEntry::OUTCOME_COMPLETED) return raise_error(id);
      if (is_ask) REQUIRE(entry.value() == value);
      if (count > known) return;
    }
    finish(id);
  }

  void run_entity() {
    const std::uint64_t id = entity();
    if (id == 0 || !is_held(task(id).state())) return;
    sent(id, publishing({{"state", "[7]"}}));
    if (is_undoing(task(id))) return confirm(id);
    const journal_id journal = journal_of(id, task(id));
    const auto waiting = read_untaken_signals(tables.inner, journal);
    if (waiting.empty()) return suspend(id, {signal_named("other")});  // any signal wakes an entity
    const std::string value = require_entry(tables.inner, journal, waiting.front().name).value();
    reply(id, waiting.front().name.count(), value);
    handled.at(std::stoul(value) / 100).push_back(std::stoi(value) % 100);
    if (random.is_one_in(4)) return restart(id);
    if (random.is_one_in(4)) finish(id);
  }

  void disturb() {
    const std::uint64_t id = random.is_one_in(3) ? entity() : senders.at(random.below(senders.size()));
    switch (random.below(4)) {
      case 0:
        return lose_worker();
      case 1:
        return pass(hour_ms);
      case 2:
        rules.flush(tables);
        REQUIRE(rules.load(tables));
        return;
      default:
        if (id != 0 && task(id).journal().is_active()) cancel_task(id);
    }
  }

  void play_round(bool is_calm) {
    if (!is_calm && random.is_one_in(2)) disturb();
    const std::size_t index = random.below(senders.size());
    if (is_calm || random.is_one_in(2)) retry_task(random.is_one_in(2) ? entity() : senders.at(index));
    pass(10'000);
    take();
    run_sender(index);
    if (random.is_one_in(2)) run_entity();
    expect_consistent();
  }

  [[nodiscard]] std::string describe() const {
    std::string text;
    for (const std::uint64_t id : {senders[0], senders[1], senders[2], entity()}) {
      if (id != 0) text += "\n" + explanation(id) + "\n" + Catch::Detail::stringify(texts(id));
    }
    return text;
  }

  test::random_source random;
  std::array<std::uint64_t, 3> senders{};
  std::array<std::vector<int>, 3> handled;
};

}  // namespace

TEST_CASE("an entity handles each message of a run once and in order, whatever happens to either") {
  const char* const first = std::getenv("HIVE_PROPERTY_SEED");
  const char* const count = std::getenv("HIVE_PROPERTY_SEQUENCES");
  for (std::uint64_t i = 0; i < (count != nullptr ? std::stoull(count) : 20); ++i) {
    const std::uint64_t seed = i + (first != nullptr ? std::stoull(first) : 1);
    CAPTURE(seed);
    message_history history{seed};
    history.is_checking = false;
    const auto is_done = [&](std::uint64_t id) { return history.task(id).state() == v1::TASK_STATE_COMPLETED; };
    for (int round = 0; !std::ranges::all_of(history.senders, is_done); ++round) {
      if (round == 1000) FAIL("the senders never finish" << history.describe());
      history.play_round(/*is_calm=*/round >= 60);
    }
    for (const std::vector<int>& numbers : history.handled) REQUIRE(numbers == std::vector{1, 2, 3, 4, 5, 6});
  }
}

}  // namespace hive::core
