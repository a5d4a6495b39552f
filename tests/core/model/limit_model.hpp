#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hive/v1/command.pb.h"

/// Limits and queues once more, as simply as they can be written.
namespace hive::test {

/// A limit and its key; of a queue the limit's name is empty.
using limit_name = std::pair<std::string, std::string>;

class limit_model {
 public:
  struct settings {
    std::uint32_t max_running = 0;
    v1::Rate rate;
    bool is_paused = false;
  };

  /// What a task asks for: its queue, and its limits.
  static std::vector<std::pair<limit_name, std::uint32_t>> asks_of(const v1::TaskSpec& spec);

  /// Neither a queue nor all keys of a limit together.
  static bool is_key(const limit_name& name) { return !name.first.empty() && name.first.front() >= ' '; }

  [[nodiscard]] settings settings_of(const limit_name& name) const;
  [[nodiscard]] std::uint32_t total_of(const std::string& limit) const;
  /// `used`: by all tasks that somebody has. Rates do not apply to a waking.
  [[nodiscard]] bool has_room(const v1::TaskSpec& spec, const std::map<limit_name, std::uint64_t>& used, bool is_waking,
                              bool has_kept_units) const;
  [[nodiscard]] bool can_ever_fit(const v1::TaskSpec& spec) const;

  void spend(const v1::TaskSpec& spec, std::int64_t now, bool is_waking);
  void refund(const v1::TaskSpec& spec, std::int64_t now);
  void hold(const limit_name& name, std::int64_t until, std::int64_t now);
  void tick(std::int64_t now);

  /// What keys have taken in advance at the rates of `before` is paid off at their present rates.
  void apply_new_rates(const limit_model& before, std::int64_t now);
  void set_limit(const v1::Limit& limit, std::int64_t now);
  bool delete_limit(const std::string& name, std::int64_t now);
  void set_queue(const v1::Queue& queue, std::int64_t now);
  /// False: it is so already.
  bool pause_queue(const std::string& name, bool is_paused, std::int64_t now);
  bool delete_queue(const std::string& name, std::int64_t now);
  /// Of a queue, a type or a label. False: it is so already.
  bool hold(const std::string& name, bool is_held, std::int64_t now);
  /// Somebody holds it, or has.
  [[nodiscard]] bool is_known(const std::string& hold) const;
  /// Since when a queue timeout counts; nullopt: it does not now.
  [[nodiscard]] std::optional<std::int64_t> waits_since(const v1::TaskSpec& spec, std::int64_t queued) const;

 private:
  struct history {
    std::int64_t next_us = 0;
    std::int64_t held_until = 0;
    std::int64_t opens = 0;  // 0: open
  };
  void settle(const limit_name& name, std::int64_t now);
  void settle_all(const std::function<bool(const limit_name&)>& is_wanted, std::int64_t now);

  std::map<std::string, v1::Limit> limits_;
  std::map<std::string, v1::Queue> queues_;
  static std::vector<std::string> holds_of(const v1::TaskSpec& spec);
  [[nodiscard]] bool is_held(const v1::TaskSpec& spec) const;

  std::set<std::string> holds_;
  std::map<std::string, std::int64_t> released_;
  std::map<limit_name, history> keys_;
};

}  // namespace hive::test
