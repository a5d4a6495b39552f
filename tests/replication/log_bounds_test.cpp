// The log is bounded by the real size of its entries, however small and large ones are mixed.
#include <catch2/catch.hpp>

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>

#include "tests/replication/lone_node.hpp"

namespace hive::replication::testing {
namespace {

constexpr std::uint64_t trailing_bytes = 100'000;
constexpr std::uint64_t pinned_bytes = 400'000;
constexpr std::size_t large_bytes = 10'000;

driver_options bounded_by_bytes() {
  driver_options options = small_options();
  options.trailing_entries = options.pinned_entries_max = 100'000;
  options.compact_step = 64;
  options.trailing_bytes_max = trailing_bytes;
  options.pinned_bytes_max = pinned_bytes;
  return options;
}

std::uint64_t stored_log_bytes(const lone_node& node) {
  const stored_state found = node.disk.log->load();
  std::uint64_t bytes = 0;
  node.disk.log->scan(found.first, found.last, [&](log_index, const entry_ptr& one) { bytes += bytes_of(*one); });
  return bytes;
}

/// Member 2 acknowledges the entry.
void commit_entry_of(lone_node& leader, std::size_t bytes) {
  leader.cycle([&](driver& one) { REQUIRE(one.submit({}, {std::string(bytes, 'x')})); });
  leader.hear(2, append_result{leader.engine->status().term, 0, leader.engine->status().last});
}

/// Member 3 returns from a long absence, and pulls the first chunk.
install_snapshot begin_snapshot(lone_node& node) {
  const term_number term = node.engine->status().term;
  node.cycle([](driver& one) { one.close_link(node_id{3}); });
  for (int i = 0; i < 50; ++i) commit_entry_of(node, large_bytes);
  node.connect(3);
  auto offers = messages_of<install_snapshot>(node.hear(3, append_result{term, 3, 2}));
  for (int i = 0; i < 5 && offers.empty(); ++i)
    offers = messages_of<install_snapshot>(node.hear(3, append_result{term, 2, 1}));
  install_snapshot offer = offers.at(0);
  node.hear(3, snapshot_pull{offer.snapshot, 0});
  return offer;
}

}  // namespace

TEST_CASE("a follower's log stays at its bound in bytes, through replaced entries and restarts") {
  const unsigned large_percent = GENERATE(3U, 30U, 100U);
  std::mt19937 random{large_percent};
  lone_node node{2, 3, bounded_by_bytes()};
  term_number term = 2;
  term_number last_term = 1;
  std::uint64_t written = 0;
  for (log_index last = founding_index; last < 600; ++last) {
    CAPTURE(large_percent, last);
    const auto receive = [&](std::size_t bytes, log_index commit) {
      const entry_ptr entry = lone_node::entry(term, entry_type::command, std::string(bytes, 'x'));
      node.hear(1, append_entries{term, last, last_term, commit, {entry}});
      REQUIRE(node.heard);
    };
    if (random() % 20 == 0) {
      receive(3 * large_bytes, last);
      ++term;
    }
    if (random() % 100 == 0) node.start();
    const std::size_t bytes = random() % 100 < large_percent ? large_bytes : 16;
    receive(bytes, last + 1);
    last_term = term;
    written += bytes + entry_overhead_bytes;
    const std::uint64_t stored = stored_log_bytes(node);
    REQUIRE(stored <= trailing_bytes + trailing_bytes / 32);
    REQUIRE((stored == written || stored + large_bytes + entry_overhead_bytes > trailing_bytes));
  }
  CHECK(written > trailing_bytes);
}

TEST_CASE("a leader keeps entries for a lagging follower up to a larger bound in bytes") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  const log_index match = node.engine->status().last;
  node.hear(3, append_result{node.engine->status().term, 0, match});
  for (int i = 0; i < 300; ++i) commit_entry_of(node, i % 10 == 0 ? large_bytes : 16);
  CHECK(node.engine->status().first <= match);
  for (int i = 0; i < 30; ++i) commit_entry_of(node, large_bytes);
  CHECK(node.engine->status().first > match);
  CHECK(stored_log_bytes(node) <= pinned_bytes + trailing_bytes / 32);
}

TEST_CASE("while it has room, a leader keeps the log until a snapshot's receiver has caught up") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  node.engine->set_room_for_log(true);
  const term_number term = node.engine->status().term;
  const auto exceed_bounds = [&node] {
    for (int i = 0; i < 50; ++i) commit_entry_of(node, large_bytes);
    return node.engine->status().first;
  };
  const install_snapshot offer = begin_snapshot(node);
  CHECK(exceed_bounds() <= offer.point.index);
  node.cycle([&](driver& one) { one.snapshot_bytes(offer.snapshot, 0, "state", true); });
  CHECK(node.hear(3, append_result{term, 0, offer.point.index}).snapshots_closed == std::vector{offer.snapshot});
  CHECK(exceed_bounds() <= offer.point.index);
  SECTION("it catches up") { node.hear(3, append_result{term, 0, node.engine->status().last}); }
  SECTION("the room ends") { node.engine->set_room_for_log(false); }
  SECTION("it stops advancing") {
    for (time_ms passed = 0; passed < 10ULL * node.options.chunk_retry_ms; passed += node.options.heartbeat_ms) {
      node.pass(node.options.heartbeat_ms);
      node.hear(2, append_result{term, 0, node.engine->status().last});
      node.hear(3, append_result{term, 0, offer.point.index});
    }
  }
  exceed_bounds();
  CHECK(stored_log_bytes(node) <= pinned_bytes + trailing_bytes / 32);
}

TEST_CASE("a former leader keeps no log for a snapshot's receiver") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  node.engine->set_room_for_log(true);
  begin_snapshot(node);
  REQUIRE(node.engine->keeps_log_for_snapshot());
  node.hear(2, append_result{node.engine->status().term + 1, 0, node.engine->status().last});
  REQUIRE_FALSE(node.engine->is_leader());
  CHECK_FALSE(node.engine->keeps_log_for_snapshot());
}

TEST_CASE("a busy leader offers a new snapshot soon after its receiver stops pulling, and not before") {
  driver_options options = bounded_by_bytes();
  options.install_ms_max = 600'000;
  lone_node node{1, 3, options};
  node.lead();
  const term_number term = node.engine->status().term;
  const install_snapshot offer = begin_snapshot(node);
  const auto count_offers = [&](bool is_pulling) {
    for (time_ms passed = 0; passed < 3ULL * options.chunk_retry_ms; passed += options.heartbeat_ms) {
      if (is_pulling) node.hear(3, snapshot_pull{offer.snapshot, 0});
      node.pass(options.heartbeat_ms);
      for (int i = 0; i < 2; ++i) node.hear(3, append_result{term, node.engine->status().snapshot, 1});
      commit_entry_of(node, large_bytes);
    }
    return node.engine->status().snapshots_offered;
  };
  CHECK(count_offers(true) == 1);
  CHECK(count_offers(false) == 2);
}

TEST_CASE("a member that fetches the founding snapshot needs no second one, although the leader works on") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  node.engine->set_room_for_log(true);
  const term_number term = node.engine->status().term;
  const auto offer = messages_of<install_snapshot>(node.hear(3, append_result{term, founding_index, 0})).at(0);
  REQUIRE(offer.point.index == founding_index);
  node.hear(3, snapshot_pull{offer.snapshot, 0});
  for (int i = 0; i < 200; ++i) commit_entry_of(node, 16);
  node.hear(3, append_result{term, 0, founding_index});
  node.pass(node.options.heartbeat_ms);
  CHECK(node.engine->status().snapshots_offered == 1);
}

TEST_CASE("a member whose acknowledgement of a snapshot was lost needs no second one") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  node.engine->set_room_for_log(true);
  const term_number term = node.engine->status().term;
  const state_point installed = begin_snapshot(node).point;
  for (int i = 0; i < 200; ++i) commit_entry_of(node, 16);
  const log_index newest = node.engine->status().snapshot;
  REQUIRE(newest > installed.index);
  const auto probes = messages_of<append_entries>(node.hear(3, append_result{term, newest, installed.index}));
  REQUIRE(probes.size() == 1);
  CHECK(probes.front().previous_index == installed.index);
  CHECK(probes.front().previous_term == installed.term);
  node.hear(3, append_result{term, 0, installed.index});
  const auto entries = messages_of<append_entries>(node.hear(3, append_result{term, newest, installed.index}));
  CHECK(entries.at(0).previous_index == installed.index);
  CHECK_FALSE(entries.at(0).entries.empty());
  CHECK(node.engine->status().snapshots_offered == 1);
}

TEST_CASE("a leader knows the size of the entries that each member has yet to store") {
  constexpr std::uint64_t entry_bytes = large_bytes + entry_overhead_bytes;
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  for (int i = 0; i < 50; ++i) commit_entry_of(node, large_bytes);
  CHECK(node.engine->unapplied_bytes() == 0);
  node.cycle([](driver& one) { REQUIRE(one.submit({}, {std::string(large_bytes, 'x')})); });
  CHECK(node.engine->unapplied_bytes() == entry_bytes);
  CHECK(node.engine->unacknowledged_bytes(node_id{2}) == entry_bytes);
  CHECK(node.engine->unacknowledged_bytes(node_id{3}) == entry_bytes);  // it has not answered yet
  const driver_status status = node.engine->status();
  node.hear(3, append_result{status.term, 0, status.first - 1});
  CHECK(node.engine->unacknowledged_bytes(node_id{3}) == stored_log_bytes(node));
}

TEST_CASE("an entry above the log's bound stays until the next one is applied") {
  lone_node node{1, 3, bounded_by_bytes()};
  node.lead();
  for (int i = 0; i < 3; ++i) commit_entry_of(node, 2 * pinned_bytes);
  CHECK(stored_log_bytes(node) == 2 * pinned_bytes + entry_overhead_bytes);
  commit_entry_of(node, 16);
  CHECK(stored_log_bytes(node) == 16 + entry_overhead_bytes);
}

}  // namespace hive::replication::testing
