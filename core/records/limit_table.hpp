#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/records/signature_line.hpp"
#include "core/records/turn_index.hpp"
#include "core/records/usage_changes.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/limit.pb.h"

namespace hive::core {

/// The queue of tasks that name none.
inline constexpr std::string_view default_queue = "default";

/// What a limit allows for one key, or a queue as a whole.
struct limit_bounds {
  std::uint32_t max_running = 0;      // units at a time; 0: any number
  std::int64_t interval_us = 0;       // from one unit to the next; 0: any rate
  std::int64_t ahead_us = 0;          // how much of that may be taken in advance
  std::uint32_t burst = 0;            // units at once; 0: no rate
  std::uint32_t weight = 1;           // of a queue
  std::int64_t aging_ms = 0;          // of a queue; 0: priorities stay as they are
  std::int64_t reserve_after_ms = 0;  // how long smaller requests may overtake a larger one
  bool is_paused = false;

  friend bool operator==(const limit_bounds&, const limit_bounds&) = default;
};

/// How long a rate needs for so many units: a hundred years at most.
std::int64_t span_of(const limit_bounds& bounds, std::int64_t units);

/// What a running task of weight 1 is charged until it ends.
inline constexpr std::uint64_t advance_us = 1'000'000;

/// The last start among the keys, or queues, that share slots: see core/admission/share_clock.hpp.
struct share_clock {
  std::uint64_t use = 0;     // of the one that started
  std::uint64_t turn = 0;    // the same with the advance for its running tasks
  std::uint64_t starts = 0;  // counts the starts
};

/// The fairness keys of one queue, by use and row.
struct fair_queue {
  std::set<std::pair<std::uint64_t, std::string>> active;
  std::set<std::pair<std::uint64_t, std::string>> idle;  // have used more than a new key would start with
  share_clock clock;
  std::optional<turn_index> turns;  // once the queue has had many worker signatures
};

/// The place of a queue when queues have weights: the smallest goes first.
struct queue_turn {
  std::uint64_t turn = 0;
  std::string_view row;
  limited_key* queue = nullptr;

  friend bool operator==(const queue_turn&, const queue_turn&) = default;
  friend bool operator<(const queue_turn& left, const queue_turn& right) {
    return std::pair{left.turn, left.row} < std::pair{right.turn, right.row};
  }
};

/// One key of a limit, or a queue: what the signatures that ask for it have in common.
struct limited_key {
  std::string row;  // see key_row
  limit_bounds bounds;
  std::uint64_t used = 0;              // units that tasks hold
  std::uint64_t waiting = 0;           // ready tasks; of a limit's key also plans
  std::uint32_t units_max = 1;         // that one signature asks for
  bool is_closed = false;              // its rate is used up, or somebody holds it: a timer opens it
  bool is_held = false;                // somebody holds it
  std::set<std::uint32_t> signatures;  // of a queue: whose room depends on it; of a loan: whose units
  std::map<line_id, signature_line> lines;
  std::map<line_id, signature_line> shelved_lines;
  std::set<ready_place> plans;   // that wait for it as a whole
  std::uint32_t references = 0;  // signatures that ask for it

  // Reservations (core/admission/reservations.hpp):
  std::map<std::uint32_t, std::set<ready_head>> waiters;  // signatures and plans that wait for it, by units
  std::uint32_t reserved = 0;                             // units
  std::uint32_t reserved_signature = 0;
  std::uint64_t reserved_task = 0;
  std::int64_t review_unix_ms = 0;

  // Of a queue:
  std::uint64_t surplus_items = 0;  // the part of `waiting` that is items beyond the first of each array
  std::uint64_t wakings = 0;        // the part of `waiting` that continues after a suspension
  std::set<ready_head> heads;       // see ready_index
  std::optional<queue_turn> listed_turn;
  std::set<std::pair<std::uint64_t, std::uint32_t>> oldest;  // the first ready task of each signature, and its id
  bool is_usage_changed = false;

  // Of a key of fairness (core/admission/fairness.hpp); the last three also of a queue, once one has a weight:
  fair_queue* rivals = nullptr;
  bool is_fair = false;
  bool is_active = false;                                    // something of it is ready or held
  std::map<std::uint32_t, fair_group> groups;                // by worker signature; without shelved ones
  std::set<std::pair<std::uint64_t, std::uint32_t>> parked;  // listed use and first signature of its parked bundles
  std::uint64_t advance = 0;                                 // what those under way are taken for
  std::uint64_t use = 0;                                     // time of slots that ended attempts have had, by weight
  std::uint64_t starts = 0;                                  // share_clock::starts when it last kept up
  std::int64_t caught_up_unix_ms = 0;                        // running time before this is not charged

  /// `is_exempt`: the request may use reserved units. `is_waking`: the rate does not apply to it.
  [[nodiscard]] bool has_room(std::uint32_t units, bool is_exempt = false, bool is_waking = false) const {
    if ((is_waking ? is_held : is_closed) || bounds.is_paused) return false;
    return bounds.max_running == 0 || units == 0 || used + units + (is_exempt ? 0 : reserved) <= bounds.max_running;
  }
  /// Of a fairness key or a queue: its use with the advance for its running tasks.
  [[nodiscard]] std::uint64_t next_turn() const {
    return use + (is_fair ? advance : used * advance_us / bounds.weight);
  }
  /// Copies what a row of table::limit_key says about the present.
  void take_state(const v1::LimitKey& state);
};

/// Its key in table::limit_key: the names of the limit and of the key with a 0 between them. A queue has no limit.
std::string key_row(std::string_view limit, std::string_view key);
inline std::string queue_row(std::string_view queue) { return key_row({}, queue.empty() ? default_queue : queue); }
/// A key of fairness: no limit has such a name.
inline constexpr char fair_mark = '\1';
inline std::string fair_row(std::string_view queue, std::string_view key) {
  return key_row(fair_mark + std::string{queue.empty() ? default_queue : queue}, key);
}
/// All keys of a limit together; no limit and no queue has such a name.
inline constexpr char total_mark = '\2';
inline std::string total_row(std::string_view limit) { return key_row(total_mark + std::string{limit}, {}); }
/// A hold of a label.
inline constexpr char hold_mark = '\3';
inline std::string hold_row(std::string_view hold) { return key_row(hold_mark + std::string{hold}, {}); }
/// The units of one key that a plan lends to its steps.
inline constexpr char loan_mark = '\4';
inline std::string loan_row(std::uint64_t plan, const v1::LimitUse& use) {
  return key_row(loan_mark + std::to_string(plan) + "/" + use.name(), use.key());
}
/// The reservation of a worker's resources.
inline constexpr char worker_mark = '\5';
inline std::string worker_row(std::uint64_t worker) { return key_row({&worker_mark, 1}, std::to_string(worker)); }
/// Whether a row is of one key of a limit.
inline bool is_limit_row(std::string_view row) { return static_cast<unsigned char>(row.front()) >= ' '; }
/// The parts of a row.
inline std::string limit_part(std::string_view row) { return std::string{row.substr(0, row.find('\0'))}; }
inline std::string_view key_part(std::string_view row) { return row.substr(row.find('\0') + 1); }

/// The hold of a restore with --paused. It holds every task type, schedule and webhook.
inline constexpr std::string_view restore_hold = "restore";
/// Names of holds.
inline std::string type_hold(std::string_view type) { return "type:" + std::string{type}; }
inline std::string label_hold(const v1::Label& label) { return "label:" + label.key() + "=" + label.value(); }
/// That of a queue that is paused.
v1::Hold hold_of(const v1::Queue& queue);

/// Its key in table::limit, of a limit ("l"), a queue ("q") or a hold of something else ("h").
std::string limit_settings_row(std::string_view limit);
std::string queue_settings_row(std::string_view queue);
std::string hold_settings_row(std::string_view hold);

/// "limit "api", key "acme""; "queue "night"".
std::string describe_key(std::string_view row);

/// What holds for one of its keys.
limit_bounds bounds_of(const v1::Limit& limit, std::string_view key);
limit_bounds bounds_of(const v1::Queue& queue);

/// The units of the key of `use` that are among `held`; 0 if it is not there.
std::uint32_t units_held(const google::protobuf::RepeatedPtrField<v1::LimitUse>& held, const v1::LimitUse& use);
/// What a step takes from a key itself, if its plan holds `lent` units of which running steps ask for `borrowed`.
inline std::uint32_t units_beyond_loan(std::uint32_t units, std::uint32_t lent, std::uint64_t borrowed) {
  const auto left = static_cast<std::uint32_t>(borrowed < lent ? lent - borrowed : 0);
  return units > left ? units - left : 0;
}

/// The keys that signatures ask for, with what their limits say. A cache: all but what is used follows from two tables.
class limit_table {
 public:
  void clear();
  /// data_loss if a record cannot be read.
  void load(const table_reader& tables);

  /// A signature asks for this key. The address stays until it does no more.
  limited_key& join(const table_reader& tables, const std::string& row);
  void leave(limited_key& left, std::uint32_t signature);

  /// nullptr: no signature asks for it.
  limited_key* find(std::string_view row);
  /// Those whose rows begin so.
  std::vector<limited_key*> keys_of(std::string_view prefix);

  void set(const v1::Limit& limit);
  void set(const v1::Queue& queue);
  void set(const v1::Hold& hold);
  void erase_limit(const std::string& name);
  void erase_queue(const std::string& name);
  void erase_hold(const std::string& name);
  [[nodiscard]] fair_queue& fair_queue_of(std::string_view row) { return fair_queues_[limit_part(row)]; }
  /// Of queues with weights (core/admission/queue_shares.hpp).
  struct queue_shares {
    share_clock clock;
    std::set<std::pair<std::uint64_t, std::string>> rested;  // use and row of those without tasks under way
  };
  [[nodiscard]] queue_shares& shares() { return shares_; }
  [[nodiscard]] const queue_shares& shares() const { return shares_; }

  [[nodiscard]] const v1::Limit* limit(std::string_view name) const;
  [[nodiscard]] const v1::Queue* queue(std::string_view name) const;
  /// nullptr: there is none now.
  [[nodiscard]] const v1::Hold* hold(std::string_view name) const;
  /// The same with those that were released a while ago.
  [[nodiscard]] const v1::Hold* known_hold(std::string_view name) const;
  /// The hold in effect that keeps all tasks of this type, or nullptr.
  [[nodiscard]] const v1::Hold* hold_of_type(std::string_view type) const;
  [[nodiscard]] std::size_t hold_count() const { return holds_count_; }
  [[nodiscard]] bool has_label_holds() const { return label_holds_ > 0; }
  void for_each_hold(const std::function<void(const v1::Hold&)>& visit) const;
  /// Some queue has a weight: all of them share slots by theirs.
  [[nodiscard]] bool has_weights() const { return weighted_queues_ > 0; }
  /// Some queue says what its tasks do not say of retries and time-outs.
  [[nodiscard]] bool has_defaults() const { return queues_with_defaults_ > 0; }
  void for_each_limit(const std::function<void(const v1::Limit&)>& visit) const {
    for (const auto& [name, limit] : limits_) visit(limit);
  }
  void for_each_queue(const std::function<void(const v1::Queue&)>& visit) const {
    for (const auto& [name, queue] : queues_) visit(queue);
  }
  [[nodiscard]] std::size_t limit_count() const { return limits_.size(); }
  [[nodiscard]] std::size_t queue_count() const { return queues_.size(); }
  [[nodiscard]] limit_bounds bounds_of_row(std::string_view row) const;

  /// Adds to the figures of one key of a limit, and to those of the limit. Unsigned arithmetic wraps back. A task that
  /// waits for several keys of a limit counts for the limit only with its first key.
  void count_used(limited_key& key, std::uint64_t delta);
  void count_waiting(limited_key& key, std::uint64_t delta, bool is_first_key);
  /// Call when the figures of a queue have changed.
  void note_usage(limited_key& queue);
  /// Adds the queues and limits whose figures have changed since the last call.
  void take_usage(usage_changes& changes);

 private:
  std::map<std::string, v1::Limit, std::less<>> limits_;
  std::map<std::string, v1::Queue, std::less<>> queues_;
  std::map<std::string, v1::Hold, std::less<>> holds_;
  std::size_t holds_count_ = 0;  // without those that were released
  std::size_t label_holds_ = 0;
  void count_queue(const v1::Queue& queue, int delta);

  std::size_t weighted_queues_ = 0;
  std::size_t queues_with_defaults_ = 0;
  std::map<std::string, limited_key, std::less<>> keys_;
  std::map<std::string, fair_queue, std::less<>> fair_queues_;
  queue_shares shares_;

  struct limit_sums {
    std::uint64_t waiting = 0;
    std::uint64_t used = 0;
    std::uint32_t keys_in_use = 0;
    bool is_changed = false;
  };
  limit_sums& change_sums(std::string_view limit);
  limit_sums& count_key(limited_key& key, std::uint64_t waiting, std::uint64_t used);

  std::map<std::string, limit_sums, std::less<>> sums_;
  std::vector<std::string> changed_limits_;
  std::set<std::string, std::less<>> changed_queues_;
};

}  // namespace hive::core
