// The choice of a leader by its disk, against a model of a cluster. HIVE_PROPERTY_SEED is the first seed, and
// HIVE_PROPERTY_SEQUENCES their number.
#include "actors/replicator/leader_choice.hpp"

#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <string>

namespace hive {
namespace {

constexpr std::uint64_t megabyte = 1'000'000;

/// A leader and two followers with the same fast disks, and data that take half of the purge threshold.
cluster_disks healthy_disks() {
  const auto disk = [](std::uint64_t id) {
    return voter_disk{.node_id = id, .purge_bytes = 100 * megabyte, .commit_us = 1'000 * id};
  };
  return {.leader = disk(1), .followers = {disk(2), disk(3)}, .voters = 3, .state_bytes = 50 * megabyte};
}

bool chooses(const cluster_disks& disks, std::uint64_t id, hand_over_reason reason) {
  const auto choice = choose_leader(disks);
  return choice && choice->node_id == id && choice->reason == reason;
}

/// Members whose disks are measured with noise, and which lag now and then. Some report nothing to the leader.
class model_cluster {
 public:
  struct member {
    std::uint64_t purge_bytes = 0;
    std::uint64_t commit_us = 0;
    bool is_silent = false;
    bool is_down = false;
    bool is_stalled = false;
  };

  explicit model_cluster(std::uint64_t seed) : random_(seed), members_(1 + below(7)) {
    for (member& one : members_) {
      draw_disk(one);
      one.is_silent = below(6) == 0;
      one.is_down = &one != &members_.front() && below(8) == 0;
    }
  }

  void change_a_disk() { draw_disk(members_[below(members_.size())]); }
  [[nodiscard]] std::size_t leader() const { return leader_; }

  /// Lets ten seconds pass, and checks the leader's choice.
  std::optional<hand_over> step() {
    now_ms_ += 10'000;
    const cluster_disks disks = view();
    const auto choice = choose_leader(disks);
    check_thresholds(disks);
    if (!choice) return choice;
    const auto chosen = std::ranges::find(disks.followers, choice->node_id, &voter_disk::node_id);
    REQUIRE((chosen != disks.followers.end() && chosen->can_lead));
    if (choice->reason == hand_over_reason::short_of_space) REQUIRE(chosen->purge_bytes > disks.leader.purge_bytes);
    if (choice->reason == hand_over_reason::slow) {
      REQUIRE(now_ms_ - slow_at_ms_ >= 600'000);
      REQUIRE((!chosen->is_estimate && chosen->has_room && chosen->commit_us * 4 <= disks.leader.commit_us));
      slow_at_ms_ = now_ms_;
    }
    leader_ = choice->node_id;
    return choice;
  }

 private:
  static constexpr std::uint64_t state_bytes = 100 * megabyte;

  std::uint64_t below(std::uint64_t end) { return random_() % end; }
  std::uint64_t with_noise(std::uint64_t value, std::uint64_t percent) {
    return value / 100 * (100 - percent + below(2 * percent + 1));
  }
  void draw_disk(member& one) {
    one.purge_bytes = (40 + below(below(2) == 0 ? 80 : 300)) * megabyte;
    one.commit_us = 1'000ULL << below(10);
    one.is_stalled = below(12) == 0;
  }

  cluster_disks view() {
    cluster_disks disks;
    disks.voters = members_.size();
    disks.state_bytes = with_noise(state_bytes, 1);
    disks.since_slow_hand_over_ms = now_ms_ - slow_at_ms_;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const member& one = members_[i];
      const std::uint64_t purge_bytes = with_noise(one.purge_bytes, 1);
      // The threshold is 42% of a disk, and the reserve a sixteenth.
      const std::uint64_t room_bytes = purge_bytes / 42 * 100;
      const bool is_full = one.purge_bytes / 42 * 100 / 16 * 15 < state_bytes;
      const bool is_unknown = one.is_silent && i != leader_;
      const voter_disk disk{.node_id = i,
                            .purge_bytes = purge_bytes,
                            .commit_us = is_unknown ? 0 : with_noise(one.commit_us, 30),
                            .is_estimate = is_unknown,
                            .has_room = room_bytes / 8 * 7 >= disks.state_bytes,
                            .can_lead = !is_full && !one.is_stalled && below(3) != 0};
      if (i != leader_ && !one.is_down) disks.followers.push_back(disk);
      if (i != leader_) continue;
      disks.leader = disk;
      disks.is_leader_full = is_full;
      disks.is_leader_stalled = one.is_stalled;
    }
    return disks;
  }

  static void check_thresholds(const cluster_disks& disks) {
    std::vector<voter_disk> all = disks.followers;
    all.push_back(disks.leader);
    const auto is_majority = [&](auto is_counted) {
      return 2 * static_cast<std::size_t>(std::ranges::count_if(all, is_counted)) > disks.voters;
    };
    const auto [lasting, at_once] = quorum_thresholds(disks);
    const auto fits = [](std::uint64_t bytes) { return [bytes](const auto& one) { return one.purge_bytes >= bytes; }; };
    const auto report = [](std::uint64_t bytes) {
      return [bytes](const auto& one) { return !one.is_estimate && one.purge_bytes <= bytes; };
    };
    const bool is_lasting_right = is_majority(fits(lasting)) == is_majority(fits(0)) && !is_majority(fits(lasting + 1));
    const bool is_at_once_right = disks.voters == 1 ? at_once == UINT64_MAX
                                                    : !is_majority(report(at_once - 1)) &&
                                                          (at_once == UINT64_MAX || is_majority(report(at_once)));
    if (!is_lasting_right || !is_at_once_right) FAIL("wrong thresholds: " << lasting << " and " << at_once);
  }

  std::mt19937_64 random_;
  std::vector<member> members_;
  std::size_t leader_ = 0;
  std::int64_t now_ms_ = 600'000;
  std::int64_t slow_at_ms_ = 0;
};

std::uint64_t choice_setting(const char* variable, std::uint64_t otherwise) {
  const char* const given = std::getenv(variable);
  return given == nullptr ? otherwise : std::stoull(given);
}

}  // namespace

TEST_CASE("the lead never returns to a member while the disks stay as they are") {
  const std::uint64_t first_seed = choice_setting("HIVE_PROPERTY_SEED", 1);
  const std::uint64_t seeds = choice_setting("HIVE_PROPERTY_SEQUENCES", 100);
  std::map<hand_over_reason, int> reasons;
  for (std::uint64_t seed = first_seed; seed < first_seed + seeds; ++seed) {
    CAPTURE(seed);
    model_cluster cluster(seed);
    for (int period = 0; period < 6; ++period) {
      std::set<std::size_t> leaders{cluster.leader()};
      for (int step = 0; step < (period % 3 == 0 ? 130 : 10); ++step) {
        const auto choice = cluster.step();
        if (!choice) continue;
        ++reasons[choice->reason];
        REQUIRE(leaders.insert(cluster.leader()).second);
      }
      cluster.change_a_disk();
    }
  }
  if (seeds >= 100) CHECK(reasons.size() == 4);
}

TEST_CASE("a leader hands over for space only if it alone is short") {
  cluster_disks disks = healthy_disks();
  disks.leader.purge_bytes = 51 * megabyte;
  CHECK_FALSE(choose_leader(disks));
  disks.leader.purge_bytes = 49 * megabyte;
  CHECK(chooses(disks, 2, hand_over_reason::short_of_space));
  disks.followers[0].can_lead = false;
  CHECK(chooses(disks, 3, hand_over_reason::short_of_space));
  disks.followers[0].purge_bytes = 49 * megabyte;
  CHECK_FALSE(choose_leader(disks));
}

TEST_CASE("a full leader stays if the others are nearly full, but a stalled one does not") {
  cluster_disks disks = healthy_disks();
  disks.is_leader_full = true;
  disks.followers[0].has_room = false;
  CHECK(chooses(disks, 3, hand_over_reason::full));
  disks.followers[1].has_room = false;
  CHECK_FALSE(choose_leader(disks));
  disks.is_leader_stalled = true;
  CHECK(chooses(disks, 2, hand_over_reason::stalled));
}

TEST_CASE("a leader hands over for speed only if that makes commits much faster") {
  cluster_disks disks = healthy_disks();
  disks.leader.commit_us = 300'000;
  disks.since_slow_hand_over_ms = 600'000;
  REQUIRE(chooses(disks, 2, hand_over_reason::slow));
  SECTION("space goes before speed") {
    disks.followers[0].purge_bytes = 49 * megabyte;
    CHECK(chooses(disks, 3, hand_over_reason::slow));
    disks.followers[1].can_lead = false;
  }
  SECTION("a recent handover for speed delays none for space") {
    disks.since_slow_hand_over_ms = 599'999;
    cluster_disks short_too = disks;
    short_too.leader.purge_bytes = 49 * megabyte;
    CHECK(chooses(short_too, 2, hand_over_reason::short_of_space));
  }
  SECTION("the difference is small") { disks.leader.commit_us = 20'999; }
  SECTION("no follower is four times as fast") { disks.followers[0].commit_us = disks.followers[1].commit_us = 75'001; }
  SECTION("no follower reports its speed") { disks.followers[0].commit_us = disks.followers[1].commit_us = 0; }
  CHECK_FALSE(choose_leader(disks));
}

TEST_CASE("a slow leader hands over to the only fast member") {
  cluster_disks disks = healthy_disks();
  disks.leader.commit_us = 300'000;
  SECTION("the other one is slow too") { disks.followers[0].commit_us = 300'000; }
  SECTION("the other one does not report its speed") { disks.followers[0].commit_us = 0; }
  SECTION("the other one is down") { disks.followers.erase(disks.followers.begin()); }
  CHECK(chooses(disks, 3, hand_over_reason::slow));
}

TEST_CASE("a disk counts as slow only after eight seconds of slow commits") {
  commit_times commits;
  std::uint64_t now_ms = 0;
  const auto median_after = [&](int seconds, std::uint64_t duration_us) {
    for (int i = 0; i < 10 * seconds; ++i, now_ms += 100) commits.note(now_ms, duration_us);
    return commits.median_us();
  };
  CHECK(median_after(7, 500) == 0);
  CHECK(median_after(20, 500) == 500);
  CHECK(median_after(7, 90'000) == 500);
  CHECK(median_after(1, 90'000) == 90'000);
}

TEST_CASE("a member reports a slow commit at once, and a fast disk only when its median has turned") {
  commit_times commits;
  std::uint64_t now_ms = 0;
  const auto reported_after = [&](int seconds, std::uint64_t duration_us) {
    for (int i = 0; i < seconds; ++i, now_ms += 1'000) commits.note(now_ms, duration_us);
    return commits.reported_us();
  };
  CHECK(reported_after(7, 1'000) == 0);
  CHECK(reported_after(8, 1'000) == 1'000);
  CHECK(reported_after(1, 400'000) == 400'000);
  CHECK(reported_after(1, 1'000) == 1'000);
  CHECK(reported_after(15, 400'000) == 400'000);
  CHECK(reported_after(7, 1'000) == 400'000);
  CHECK(reported_after(1, 1'000) == 1'000);
}

}  // namespace hive
