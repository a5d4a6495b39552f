// The options that describe a task, for `task create` and `schedule create`.
#include <cmath>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "apps/hivectl/arguments/own_trace.hpp"
#include "apps/hivectl/arguments/payload_argument.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/tasks/task_actions.hpp"
#include "base/time_text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

using v1::TaskSpec;
using option_values = std::vector<std::string>;

/// Declares options together with the fields that they set. make_spec() applies all of them, even those not given.
struct field_options {
  CLI::App& command;
  create_task_options& options;

  /// `set` takes the spec and the option's value.
  template <class Value>
  CLI::Option* parsed(const char* name, const char* help, std::function<result<void>(TaskSpec&, const Value&)> set) {
    auto value = std::make_shared<Value>();
    options.setters.emplace_back([value, set = std::move(set)](TaskSpec& spec) { return set(spec, *value); });
    return command.add_option(name, *value, help)->allow_extra_args(false);
  }

  /// The same for a value that cannot be wrong.
  template <class Value>
  CLI::Option* plain(const char* name, const char* help, std::function<void(TaskSpec&, const Value&)> set) {
    return parsed<Value>(name, help, [set = std::move(set)](TaskSpec& spec, const Value& value) {
      set(spec, value);
      return result<void>{};
    });
  }

  void text(const char* name, const char* help, std::string* (TaskSpec::*field)()) {
    plain<std::string>(name, help, [field](TaskSpec& spec, const std::string& value) { *(spec.*field)() = value; });
  }

  void pairs(const char* name, const char* help, google::protobuf::RepeatedPtrField<v1::Label>* (TaskSpec::*field)()) {
    parsed<option_values>(name, help, [name, field](TaskSpec& spec, const option_values& values) {
      return add_pairs(values, name, *(spec.*field)());
    });
  }

  void duration(const char* name, const char* help, void (*set)(TaskSpec&, std::int64_t)) {
    parsed<std::string>(name, help, [name, set](TaskSpec& spec, const std::string& value) -> result<void> {
      const auto duration_ms = parse_duration_option(value, name);
      if (!duration_ms) return duration_ms.failure();
      set(spec, *duration_ms);
      return {};
    });
  }
};

result<void> add_variants(TaskSpec& spec, const option_values& texts) {
  for (const std::string& text : texts) {
    auto added =
        add_pairs(CLI::detail::split(text, ','), "--variant", *spec.add_resource_variants()->mutable_resources());
    if (!added) return added;
  }
  return {};
}

result<void> add_limit_uses(TaskSpec& spec, const option_values& texts) {
  for (const std::string& text : texts) {
    const auto use = parse_limit_option(text);
    if (!use) return use.failure();
    *spec.add_limits() = *use;
  }
  return {};
}

result<void> set_start_time(TaskSpec& spec, const std::string& text) {
  if (text.empty()) return {};
  const auto start = parse_time(text);
  if (!start) return error{errc::invalid_argument, start.failure().message, "--start-at"};
  spec.set_not_before_unix_ms(*start);
  return {};
}

std::uint32_t to_permille(double fraction) { return static_cast<std::uint32_t>(std::lround(fraction * 1000)); }

void add_unique_options(CLI::App& to, create_task_options& options) {
  auto* unique = to.add_option("--unique", options.unique.key, "Uniqueness key: only one task can hold it at a time");
  to.add_option("--unique-while", options.unique.lasting,
                "How long the task holds the key: while waiting, while active (default), or always")
      ->check(CLI::IsMember({"waiting", "active", "always"}))
      ->needs(unique);
  to.add_option("--unique-for", options.unique.duration, "Release the key this long after creation at the latest")
      ->needs(unique);
  to.add_option("--on-conflict", options.unique.on_conflict,
                "If another task has the --unique key: return it (default), reject this one, replace it if it is\n"
                "still waiting, or restart (cancel it, then start this one)")
      ->check(CLI::IsMember({"return", "reject", "replace", "restart"}))
      ->needs(unique);
}

void add_retry_options(field_options add) {
  add.plain<std::uint32_t>("--max-attempts", "Maximum attempts, including the first (default 10; 3 for a command)",
                           [](TaskSpec& spec, std::uint32_t count) { spec.mutable_retry()->set_max_attempts(count); })
      ->check(CLI::Range(0, 1'000));
  add.duration("--backoff", "Delay before the first retry, such as 1s; doubles with each retry",
               [](TaskSpec& spec, std::int64_t ms) { spec.mutable_retry()->set_backoff_initial_ms(ms); });
  add.duration("--backoff-max", "Longest delay before a retry",
               [](TaskSpec& spec, std::int64_t ms) { spec.mutable_retry()->set_backoff_max_ms(ms); });
  add.plain<double>(
         "--backoff-multiplier", "Factor by which the delay grows (default 2)",
         [](TaskSpec& spec, double by) { spec.mutable_retry()->set_backoff_multiplier_permille(to_permille(by)); })
      ->check(CLI::Range(1.0, 100.0));
  add.plain<double>("--backoff-jitter", "Fraction by which each delay may be shortened at random",
                    [](TaskSpec& spec, double share) { spec.mutable_retry()->set_jitter_permille(to_permille(share)); })
      ->check(CLI::Range(0.0, 1.0));
  add.duration("--queue-timeout", "Fail the task if it waits longer than this for a worker",
               [](TaskSpec& spec, std::int64_t ms) { spec.mutable_timeouts()->set_queue_ms(ms); });
  add.duration("--run-timeout", "Fail an attempt that runs longer than this",
               [](TaskSpec& spec, std::int64_t ms) { spec.mutable_timeouts()->set_run_ms(ms); });
  add.duration("--total-timeout", "Fail the task if it has not finished this long after its creation",
               [](TaskSpec& spec, std::int64_t ms) { spec.mutable_timeouts()->set_total_ms(ms); });
}

void add_array_options(CLI::App& to, create_task_options& options) {
  auto* range = to.add_option("--array", options.items.range,
                              "Create an array with one item per number in a range, such as 1-1000");
  auto* lines = to.add_option("--each-line", options.items.lines,
                              "Create an array with one item per line of this file, or - for standard input");
  to.add_option("--from-json", options.items.json_list,
                "Create an array with one item per element of the JSON list in this file")
      ->excludes(range)
      ->excludes(lines);
  lines->excludes(range);
  add_matrix_options(to, options);
  to.add_option("--name-by", options.items.name_by,
                "Name the array items by this field, or by a template such as '${{ item }}'");
  to.add_option("--max-parallel", options.items.max_parallel, "Maximum number of array items that run at once")
      ->check(CLI::Range(1U, 1'000'000U));
  to.add_option("--max-failures", options.items.max_failures,
                "Stop starting array items after more than this many fail; a number or a percentage such as 5%");
}

/// Words of a command line as a title, so that lists say more than "process".
std::string title_of(const std::vector<std::string>& command) {
  constexpr std::size_t title_bytes_max = 60;
  std::string title;
  for (const std::string& word : command) title += (title.empty() ? "" : " ") + word;
  title = one_line(title);
  if (title.size() <= title_bytes_max) return title;
  return std::string{cut_utf8(title, title_bytes_max)} + "...";
}

result<void> set_work(const create_task_options& options, TaskSpec& spec) {
  if (options.command.empty() == spec.type().empty())
    return error{errc::invalid_argument, "give either --type TYPE, or a command after -- (type process)", "--type"};
  if (options.command.empty()) {
    auto payload = read_payload(options.payload);
    if (!payload) return payload.failure();
    spec.set_payload(decode_json_payload(*std::move(payload), spec.content_type()));
    if (const auto checked = check_payload(spec.payload(), spec.content_type()); !checked)
      std::cerr << "warning: --payload " << one_line(checked.failure().message) << "\n";
    return {};
  }
  if (!options.payload.empty())
    return error{errc::invalid_argument, "cannot be combined with a command after --, which sets the payload",
                 "--payload"};
  spec.set_type("process");
  if (spec.title().empty()) spec.set_title(title_of(options.command));
  spec.set_payload(
      nlohmann::json{{"argv", options.command}}.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  return {};
}

}  // namespace

void add_spec_options(CLI::App& to, create_task_options& options) {
  field_options add{to, options};
  add.text("--type", "Task type, which selects the handler; not needed with a command", &TaskSpec::mutable_type);
  add.text("--title", "Display title, at most 256 bytes (default: the command)", &TaskSpec::mutable_title);
  add.text("--description", "Longer text about the task, at most 64 KiB", &TaskSpec::mutable_description);
  add.text("--stage", "Initial stage: a word that you can change and filter by", &TaskSpec::mutable_stage);
  add.pairs("--annotation", "Initial annotation, as KEY=VALUE; repeatable", &TaskSpec::mutable_annotations);
  to.add_option("--payload", options.payload, "Payload: text, @FILE, or - for standard input");
  add.text("--content-type", "Content type of the payload (default application/json)", &TaskSpec::mutable_content_type);
  add.plain<int>("--priority", "Higher priorities start first; equal ones start oldest first (default 0)",
                 &TaskSpec::set_priority);
  add.plain<option_values>("--require", "Capability that the worker must have; repeatable",
                           [](TaskSpec& spec, const option_values& names) {
                             spec.mutable_required_capabilities()->Add(names.begin(), names.end());
                           });
  add.pairs("--label", "Label for filtering, as KEY=VALUE; repeatable", &TaskSpec::mutable_labels);
  add.pairs("--worker-label", "Label that the worker must have, as KEY=VALUE; repeatable",
            &TaskSpec::mutable_worker_selector);
  add.pairs("--resource", "Resource that the task needs, such as memory=4GiB; repeatable",
            &TaskSpec::mutable_resources);
  add.parsed<option_values>("--variant",
                            "Alternative resources, such as cpus=2,gpus=1; the first with room is used; repeatable",
                            add_variants);
  add.pairs("--prefer", "Label of the workers to prefer, as KEY=VALUE; repeatable", &TaskSpec::mutable_prefer);
  add.text("--queue", "Queue name (default: default)", &TaskSpec::mutable_queue);
  add.parsed<option_values>("--limit", "Concurrency or rate limit to use, as NAME[:KEY][=UNITS]; repeatable",
                            add_limit_uses);
  add.parsed<std::string>("--fair-key", "Fairness key, such as a customer, as KEY[=WEIGHT]; keys in a queue take turns",
                          [](TaskSpec& spec, const std::string& text) { return set_fairness(text, spec); });
  add_unique_options(to, options);
  add_retry_options(add);
  add_retention_options(to, options.retention);
  add_array_options(to, options);
  // CLI11 takes a word like [1,2] for a list of several and cuts it up, unless an option takes no extra arguments.
  constexpr int every_word = CLI::detail::expected_max_vector_size;
  to.add_option("command", options.command, "Program and arguments to run, after --")
      ->expected(every_word, every_word)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->allow_extra_args(false);
}

void add_creation_options(CLI::App& to, create_task_options& options) {
  field_options add{to, options};
  add.duration("--delay", "Delay the start by this long, such as 30s",
               [](TaskSpec& spec, std::int64_t ms) { spec.set_delay_ms(ms); });
  add.parsed<std::string>("--start-at", "Do not start before this time, such as 2027-03-01T08:00:00Z", set_start_time);
  add.text("--key", "Idempotency key: a repeat returns the original task; a different task is rejected",
           &TaskSpec::mutable_idempotency_key);
}

result<TaskSpec> make_spec(const create_task_options& options) {
  TaskSpec spec;
  spec.set_trace_parent(own_trace());
  spec.set_trace_state(own_trace_state());
  for (const auto& setter : options.setters) {
    if (const auto set = setter(spec); !set) return set.failure();
  }
  if (const auto set = set_work(options, spec); !set) return set.failure();
  if (const auto set = set_unique(options.unique, spec); !set) return set.failure();
  if (const auto set = set_retention(options.retention, spec); !set) return set.failure();
  const auto items = options.axes.empty() ? set_items(options.items, spec) : set_matrix(options, spec);
  if (!items) return items.failure();
  return spec;
}

}  // namespace hive::hivectl
