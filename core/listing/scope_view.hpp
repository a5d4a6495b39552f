#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Which stored things lie in a scope. What does not exist lies in none. It remembers what it has looked up, so use it
/// only while the tables do not change.
class scope_view {
 public:
  /// Both must outlive this.
  scope_view(const table_reader& tables, const v1::TaskScope& scope) : tables_(tables), scope_(scope) {}

  [[nodiscard]] const v1::TaskScope& scope() const { return scope_; }

  /// A plan that has a scope within this one. Any other plan may have steps outside it.
  bool has_plan(std::uint64_t id);
  /// A task of the scope's types and queues, or any part of a plan in the scope.
  bool has_task(std::uint64_t id, const v1::TaskStatus& status);
  bool has_task(std::uint64_t id);
  /// The same without the steps of other plans, because changing such a step changes its plan.
  bool owns_task(std::uint64_t id, const v1::TaskStatus& status);
  /// `schedule` as it is stored.
  [[nodiscard]] bool has_schedule(const v1::Schedule& schedule) const;
  [[nodiscard]] bool has_schedule(std::uint64_t id) const;
  bool has_event(const v1::Event& event);

  // permission_denied for a thing that exists outside the scope.
  std::optional<error> check_plan(std::uint64_t id, const char* field = "plan_id");
  std::optional<error> check_task(std::uint64_t id, const char* field = "task_id");
  std::optional<error> check_own_task(std::uint64_t id, const char* field = "task_id");
  [[nodiscard]] std::optional<error> check_schedule(std::string_view name, const char* field = "name") const;

 private:
  bool has_signature(std::uint32_t id, bool is_step);
  /// Whether a step or item has the type and queue that it runs with, and not those that stand for its templates.
  [[nodiscard]] bool is_placed(const v1::TaskStatus& status) const;
  bool has_task_event(const v1::TaskEvent& event);

  const table_reader& tables_;
  const v1::TaskScope& scope_;
  std::map<std::uint64_t, bool> plans_;
  std::map<std::pair<std::uint32_t, bool>, bool> signatures_;
};

/// permission_denied if the schedule would start work of a fixed type or queue outside the scope.
std::optional<error> check_schedule_scope(const table_reader& tables, const v1::TaskScope& scope,
                                          const v1::SetSchedule& command);

/// already_exists for a unique or idempotency key that a task outside the scope holds. It does not name that task.
std::optional<error> check_key_holder(const table_reader& tables, const v1::TaskScope* scope, std::uint64_t holder,
                                      std::string_view name, const char* field);

/// Whether the caller has registered this worker.
inline bool is_own_worker(const v1::Caller& caller, const v1::Worker& worker) {
  return !worker.owner().empty() && worker.owner() == caller.name();
}
/// permission_denied for a worker that exists, and that somebody else has registered.
std::optional<error> check_own_worker(const table_reader& tables, const v1::Caller& caller, std::uint64_t id);

/// The scope of the innermost plan that the task is a part of, or was called from at any depth.
std::optional<v1::TaskScope> find_enclosing_scope(const table_reader& tables, v1::TaskStatus status);

}  // namespace hive::core
