#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/records/limit_table.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"

/// For the queries of core: what tasks hold of limits and queues, and wait for.
namespace hive::core::views {

struct key_usage {
  std::uint64_t used = 0;
  std::uint64_t waiting = 0;  // ready tasks and items
};

/// Why a task may not start although a worker could take it.
struct obstacle {
  std::string summary;
  std::vector<std::string> details;
  std::int64_t opens_unix_ms = 0;           // 0: not known
  std::vector<std::uint64_t> holders = {};  // of a limit that is full
  std::string scoped_summary = {};          // for callers with a scope, if `summary` tells of another task
};

/// The names that holds would have for the labels of a task and of its plan, sorted.
std::vector<std::string> label_holds_of(const table_reader& tables, const v1::TaskSpec& spec);

/// One look at the tables. O(settings + tasks that workers have), and O(signatures) if it counts waiting tasks.
class limit_usage {
 public:
  explicit limit_usage(const table_reader& tables, bool counts_waiting = true);

  /// By the rows of table::limit_key; of queues too.
  [[nodiscard]] const std::map<std::string, key_usage, std::less<>>& keys() const { return keys_; }
  /// Ready tasks and items that ask for keys of this limit: each counts once.
  [[nodiscard]] std::uint64_t waiting(const std::string& limit) const;
  [[nodiscard]] const limit_table& settings() const { return settings_; }
  [[nodiscard]] v1::LimitKey state_of(const std::string& row) const;
  using holder_lists = std::map<std::string, std::vector<v1::LimitHolder>, std::less<>>;
  /// Of the keys whose rows begin so: at most 100 each, by the time since which they have it.
  [[nodiscard]] holder_lists holders(const std::string& prefix) const;
  /// What holds up a task of this signature and spec, in the order in which it is asked.
  [[nodiscard]] std::vector<obstacle> obstacles(const v1::Signature& signature, const v1::TaskSpec& spec,
                                                std::int64_t now_unix_ms) const;
  /// The same of limits and its queue alone; of a plan without a queue.
  [[nodiscard]] std::vector<obstacle> full_limits(const v1::Signature& signature, bool is_plan,
                                                  std::int64_t now_unix_ms) const;
  /// Whether the signature's tasks wait for the end of a pause or a hold, or for a rate limit.
  [[nodiscard]] bool is_stopped(const v1::Signature& signature) const;
  /// Whether a label of the task or its plan is held. Such a task stays in its signature until a worker meets it.
  [[nodiscard]] bool has_held_label(const v1::TaskSpec& spec) const;
  /// How many of the signature's `count` ready tasks its queue, limits and holds would let start. They count as running
  /// from then on.
  std::uint64_t take_room(const v1::Signature& signature, std::uint64_t count);

 private:
  struct ask {
    std::string row;
    std::uint32_t units = 1;
  };
  /// What a start would take now. A plan asks for its limits alone, and a step uses its plan's units first.
  [[nodiscard]] std::vector<ask> asks_of(const v1::Signature& signature, bool is_plan) const;
  [[nodiscard]] const v1::Signature& signature_of(std::uint32_t id) const;
  void count_held(const v1::Signature& signature, bool is_plan);
  void count_waiting(const v1::Signature& signature, std::uint64_t count, bool is_plan);
  [[nodiscard]] bool has_room(const ask& one, bool is_exempt, bool is_waking) const;
  [[nodiscard]] obstacle describe(const ask& one, bool is_exempt, bool is_waking, std::int64_t now_unix_ms) const;
  [[nodiscard]] obstacle describe_full(const ask& one, bool is_exempt) const;

  const table_reader& tables_;
  limit_table settings_;
  mutable std::map<std::uint32_t, v1::Signature> signatures_;  // those read so far
  std::map<std::string, std::uint64_t> borrowed_;              // by loan_row
  std::map<std::string, key_usage, std::less<>> keys_;
  std::map<std::string, std::uint64_t> waiting_;  // by the limit's name
};

}  // namespace hive::core::views
