#pragma once

#include <functional>
#include <optional>

#include "apps/hivectl/arguments/item_arguments.hpp"
#include "apps/hivectl/arguments/limit_arguments.hpp"
#include "apps/hivectl/arguments/list_options.hpp"
#include "apps/hivectl/arguments/retention_options.hpp"

namespace hive::hivectl {

/// Options of `task create`, as they were typed. Only options that depend on each other need a member.
struct create_task_options {
  /// One for each other option: parses its value and stores it in the spec.
  std::vector<std::function<result<void>(v1::TaskSpec&)>> setters;
  std::string payload;
  std::vector<std::string> command;
  unique_options unique;
  retention_options retention;
  item_options items;
  std::vector<std::string> axes;
  std::string excluded;
  std::string included;
  bool is_waiting = false;
  bool is_watching = false;
};

/// The options that select tasks, for lists and bulk changes.
struct task_filter_options {
  std::vector<std::string> states;
  std::vector<std::string> reasons;
  std::string type;
  std::vector<std::string> labels;
  std::string queue;
  std::string plan;
  std::string title_contains;
  std::string stage;
  std::vector<std::string> annotations;
  life_options life;
  bool is_parked = false;
  std::string version;
  std::string error_contains;
  std::string ran_on_version;
  std::uint32_t min_failures = 0;

  [[nodiscard]] bool is_empty() const;
};
void add_filter_options(CLI::App& command, task_filter_options& options);
/// invalid_argument names the option.
result<v1::ListTasksRequest> make_filter(const task_filter_options& options);

/// Options of `task list`.
struct list_tasks_options {
  task_filter_options filter;
  std::string array;
  std::string parent;
  bool needs_approval = false;
  std::string worker;
  std::string label_contains;
  std::string error_group;
  std::string unique_key;
  std::string idempotency_key;
  std::uint32_t limit = 100;
  bool is_newest_first = false;
  bool is_slowest_first = false;
  bool is_counting = false;
  bool with_retried = false;
  bool with_payload = false;
  bool with_result = false;
};

/// For CLI::Option::check(). An unset shell variable must not select every run, or remove a pin.
std::string refuse_empty_version(const std::string& version);

/// Options of `task cancel` and `task move`; the others of their kind have ids and revision only.
struct change_tasks_options {
  std::vector<std::string> ids;
  std::string message;
  std::string grace;
  bool is_immediate = false;
  std::string revision;
  task_filter_options filter;  // if there are no ids
  bool is_dry_run = false;
  std::uint32_t rate = 0;
  std::string to_queue;
  std::optional<std::string> to_version;
  bool unpins = false;
  std::optional<std::int32_t> priority;
  std::string delay;
};

/// Options of `task annotate`.
struct annotate_task_options {
  std::string id;
  std::string stage;
  bool clears_stage = false;
  std::vector<std::string> annotations;
  std::vector<std::string> removed;
  std::string revision;
};

/// Options of `task logs`.
struct task_logs_options {
  std::string id;
  bool is_following = false;
  bool is_stdout_only = false;
  bool is_stderr_only = false;
  bool is_raw = false;
};

/// Options of `task result`.
struct task_result_options {
  std::string id;
  bool is_stdout_only = false;
  bool is_raw = false;
};

/// Options of `task wait`.
struct wait_tasks_options {
  std::vector<std::string> ids;
  std::string limit;
  std::optional<std::string> asked_name;
  bool is_watching = false;
};

// Each runs its command and answers the exit status.
int create_task(session& context, const create_task_options& options);
int get_task(session& context, const std::string& id);
int list_tasks(session& context, const list_tasks_options& options);
int cancel_tasks(session& context, const change_tasks_options& options);
int retry_tasks(session& context, const change_tasks_options& options);
int move_tasks(session& context, const change_tasks_options& options);
int purge_tasks(session& context, const change_tasks_options& options);
int annotate_task(session& context, const annotate_task_options& options);
int print_result(session& context, const task_result_options& options);
int print_logs(session& context, const task_logs_options& options);
int wait_tasks(session& context, const wait_tasks_options& options);
int explain_task(session& context, const std::string& id);

/// Why a task is where it is, and what its expressions give.
void print_explanation(const session& context, task_id id, const v1::ExplainTaskResponse& why);

/// What says which task is to be made, also of `schedule create`: everything of `task create` but its delay, its key,
/// and whether to wait. The positional `command` comes last.
void add_spec_options(CLI::App& to, create_task_options& options);
/// --delay, --start-at and --key, which a schedule's task does not have.
void add_creation_options(CLI::App& to, create_task_options& options);

/// --axis, --exclude and --include. The other options of arrays must have been added before.
void add_matrix_options(CLI::App& to, create_task_options& options);
/// In place of set_items, if there are axes. The node checks the lists.
result<void> set_matrix(const create_task_options& options, v1::TaskSpec& spec);

/// Adds each KEY=VALUE to `to`. invalid_argument with `option` as the field.
result<void> add_pairs(const std::vector<std::string>& texts, const std::string& option,
                       google::protobuf::RepeatedPtrField<v1::Label>& to);

/// What a list asks for, but whose worker.
result<v1::ListTasksRequest> make_list_request(const list_tasks_options& options);

/// The spec that `task create` describes.
result<v1::TaskSpec> make_spec(const create_task_options& options);

}  // namespace hive::hivectl
