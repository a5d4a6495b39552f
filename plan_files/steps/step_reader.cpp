#include "plan_files/steps/step_reader.hpp"

#include <algorithm>
#include <cmath>
#include <sstream>

#include "base/resources.hpp"
#include "base/time_text.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/steps/file_fields.hpp"
#include "plan_files/steps/item_fields.hpp"
#include "plan_files/steps/process_fields.hpp"
#include "plan_files/steps/rule_fields.hpp"
#include "plan_files/steps/sub_plan_fields.hpp"

namespace hive::plan_files {
namespace {

constexpr double permille = 1000.0;
constexpr std::int64_t units_max = 1'000'000;
constexpr std::int64_t weight_max = 1'000;

std::vector<std::string> concatenated(std::vector<std::string> keys, const std::vector<std::string>& more) {
  keys.insert(keys.end(), more.begin(), more.end());
  return keys;
}

void refuse_expression(const field& where, const std::string& text) {
  if (text.find("${{") != std::string::npos)
    refuse(where, "cannot contain an expression: labels and limit names are fixed when the plan is submitted");
}

/// Keeps the field in `kept` if it is a template. If it is none, a template of the defaults does not hold either.
bool read_template(const field& where, std::string& kept) {
  kept = is_template(where) ? read_text(where) : std::string{};
  return !kept.empty();
}

void read_retry(const field& where, v1::PlanStepSpec& step) {
  v1::RetryPolicy& retry = *step.mutable_task()->mutable_retry();
  std::vector<std::string> keys{"max_attempts", "backoff", "backoff_max", "multiplier", "jitter", "max_time"};
  if (!step.name().empty()) keys.emplace_back("when");  // not of the defaults
  const map_reader map{where, keys};
  if (const auto when = map.find("when")) step.set_retry_condition(read_expression(*when));
  if (const auto time = map.find("max_time")) step.set_retry_time_ms(read_duration_ms(*time));
  if (const auto attempts = map.find("max_attempts")) {
    retry.set_max_attempts(static_cast<std::uint32_t>(read_integer(*attempts, 1, limits.attempts_max)));
  }
  if (const auto backoff = map.find("backoff")) retry.set_backoff_initial_ms(read_duration_ms(*backoff));
  if (const auto longest = map.find("backoff_max")) retry.set_backoff_max_ms(read_duration_ms(*longest));
  if (const auto multiplier = map.find("multiplier")) {
    retry.set_backoff_multiplier_permille(
        static_cast<std::uint32_t>(std::lround(read_number(*multiplier, 1, 100) * permille)));
  }
  if (const auto jitter = map.find("jitter")) {
    retry.set_jitter_permille(static_cast<std::uint32_t>(std::lround(read_number(*jitter, 0, 1) * permille)));
  }
}

void read_timeouts(const field& where, v1::Timeouts& timeouts) {
  const map_reader map{where, {"queue", "run", "total"}};
  if (const auto queue = map.find("queue")) timeouts.set_queue_ms(read_duration_ms(*queue));
  if (const auto run = map.find("run")) timeouts.set_run_ms(read_duration_ms(*run));
  if (const auto total = map.find("total")) timeouts.set_total_ms(read_duration_ms(*total));
}

/// A key, or a mapping with its weight.
void read_fairness(const field& where, v1::TaskSpec& task, v1::StepPlacement& placement) {
  field key = where;
  std::uint32_t weight = 0;
  if (where.node.is_mapping()) {
    const map_reader map{where, {"key", "weight"}};
    key = map.require("key");
    if (const auto given = map.find("weight")) weight = static_cast<std::uint32_t>(read_integer(*given, 1, weight_max));
  }
  if (read_template(key, *placement.mutable_fairness_key())) return placement.set_fairness_weight(weight);
  placement.clear_fairness_weight();
  task.mutable_fairness()->set_key(read_name(key, limits.name_bytes_max));
  task.mutable_fairness()->set_weight(weight);
}

/// The name of a step, or a mapping with `soft`.
void read_same_worker(const field& where, v1::StepPlacement& placement) {
  field step = where;
  placement.clear_is_same_worker_soft();
  if (where.node.is_mapping()) {
    const map_reader map{where, {"step", "soft"}};
    step = map.require("step");
    if (const auto soft = map.find("soft")) placement.set_is_same_worker_soft(read_boolean(*soft));
  }
  placement.set_same_worker_as(read_name(step, limits.name_bytes_max));
}

/// The keys that are either the task's, or templates.
void read_placement(const map_reader& map, v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  v1::StepPlacement& placement = *step.mutable_placement();
  if (const auto type = map.find("type"); type && !read_template(*type, *placement.mutable_type()))
    task.set_type(read_name(*type, limits.name_bytes_max));
  if (const auto priority = map.find("priority"); priority && !read_template(*priority, *placement.mutable_priority()))
    task.set_priority(static_cast<std::int32_t>(read_integer(*priority, INT32_MIN, INT32_MAX)));
  if (const auto queue = map.find("queue"); queue && !read_template(*queue, *placement.mutable_queue()))
    task.set_queue(read_name(*queue, limits.name_bytes_max));
  if (const auto fairness = map.find("fairness")) read_fairness(*fairness, task, placement);
  if (const auto before = map.find("same_worker_as")) read_same_worker(*before, placement);
  if (placement.ByteSizeLong() == 0) step.clear_placement();
}

const std::vector<std::string> shared_keys = {"type",   "priority", "requires", "labels",   "worker_labels", "queue",
                                              "limits", "fairness", "retry",    "timeouts", "resources",     "prefer"};

const std::vector<std::string> own_keys = {"title",    "description", "stage",        "annotations",   "delay",
                                           "start_at", "payload",     "content_type", "files",         "outputs",
                                           "cache",    "plan",        "params",       "same_worker_as"};

/// Only the fields whose keys have other names.
const key_names renamed_step_fields = {
    {".sub_plan", {"plan"}},
    {".arguments", {"params", "plan"}},
    {".input_files", {"files"}},
    {".condition", {"if"}},
    {".retry_", {"retry"}},
    {".failure_condition", {"allow_failure"}},
    {".title", {"title", "wait", "message"}},
    {".payload", {"run", "argv", "script", "payload", "env", "stdin", "cwd", "params"}},
    {".required_capabilities", {"requires"}},
    {".worker_selector", {"worker_labels"}},
    {".resource_variants", {"resources"}},
    {".fairness_", {"fairness"}},
    {".fan_out.exclude", {"exclude"}},
    {".fan_out.include", {"include"}},
    {".fan_out.name_by", {"name_by"}},
    {".fan_out.group_by", {"group_by"}},
    {".fan_out.order_by", {"order_by"}},
    {".fan_out.items_of", {"items_of"}},
    {".fan_out", {"foreach", "array"}},
    {".ends_plan", {"end_plan"}},
    {".delay_ms", {"delay", "start_at"}}};

/// The keys of a step's task that defaults cannot set. The rules check their sizes.
void read_own_fields(const map_reader& map, v1::TaskSpec& task) {
  if (const auto title = map.find_filled("title")) task.set_title(read_bounded(*title, limits.title_bytes_max));
  if (const auto text = map.find_filled("description")) task.set_description(read_text(*text));
  if (const auto stage = map.find_filled("stage")) task.set_stage(read_text(*stage));
  if (const auto annotations = map.find_filled("annotations")) {
    for (const auto& [key, value] : read_entries(*annotations)) {
      v1::Label& annotation = *task.add_annotations();
      annotation.set_key(key);
      annotation.set_value(read_text(value));
    }
  }
  if (const auto delay = map.find("delay")) task.set_delay_ms(read_duration_ms(*delay));
  if (const auto start = map.find("start_at")) {
    const auto time = parse_time(read_text(*start));
    if (!time) refuse(*start, time.failure().message);
    task.set_not_before_unix_ms(*time);
  }
}

/// Amounts by name, and under `variants` a list of alternatives. A step's request replaces that of the defaults.
void read_resources(const field& where, v1::TaskSpec& task) {
  task.clear_resources();
  task.clear_resource_variants();
  for (const auto& [name, value] : read_entries(where)) {
    if (name == "variants") {
      for (const field& variant : read_items(value))
        read_labels(variant, *task.add_resource_variants()->mutable_resources(), true);
      continue;
    }
    v1::Label& asked = *task.add_resources();
    asked.set_key(name);
    asked.set_value(read_text(value));
  }
  if (const auto checked = check_resources(task, /*allows_templates=*/true); !checked)
    refuse(where, checked.failure().field + ": " + checked.failure().message);
}

/// The keys that steps and defaults have in common.
void read_shared_fields(const map_reader& map, v1::PlanStepSpec& step) {
  read_placement(map, step);
  v1::TaskSpec& task = *step.mutable_task();
  if (const auto required = map.find("requires")) {
    task.clear_required_capabilities();
    for (const auto& name : read_texts(*required, limits.capabilities_max, limits.name_bytes_max)) {
      task.add_required_capabilities(name);
    }
  }
  if (const auto labels = map.find_filled("labels")) read_labels(*labels, *task.mutable_labels(), false);
  if (const auto selector = map.find("worker_labels")) read_labels(*selector, *task.mutable_worker_selector(), true);
  if (const auto request = map.find("resources")) read_resources(*request, task);
  if (const auto prefer = map.find("prefer")) read_labels(*prefer, *task.mutable_prefer(), true);
  if (const auto wanted = map.find("limits")) read_limits(*wanted, *task.mutable_limits());
  if (const auto retry = map.find("retry")) read_retry(*retry, step);
  if (const auto timeouts = map.find("timeouts")) read_timeouts(*timeouts, *task.mutable_timeouts());
}

std::string serialized(const field& where, const json& payload) {
  std::string text = json_text(payload);
  if (text.size() > limits.payload_bytes_max) {
    refuse(where, "the payload has " + std::to_string(text.size()) + " bytes; at most " +
                      std::to_string(limits.payload_bytes_max) + " are allowed");
  }
  return text;
}

/// As it is written.
const std::string& type_of(const v1::PlanStepSpec& step) {
  return step.placement().type().empty() ? step.task().type() : step.placement().type();
}

/// The payload from `payload:`, or from the keys that describe a process.
void read_payload(const map_reader& map, const step_defaults& defaults, v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  const std::string given = type_of(step);
  const auto payload = map.find("payload");
  const auto content_type = map.find("content_type");
  if (content_type && !payload) refuse(*content_type, "needs 'payload'");
  if (content_type) task.set_content_type(read_name(*content_type, limits.name_bytes_max));
  if (has_program(map)) {
    if (payload) refuse(*payload, "cannot be combined with run, argv or script, which set the payload");
    if (!given.empty() && given != process_type) {
      const auto type = map.find("type");
      refuse(type ? *type : map.where(), "is '" + given + "', but run, argv and script need type process");
    }
    task.set_type(process_type);
    json process = defaults.process;
    if (!map.find("script")) process.erase("interpreter");
    read_process_fields(map, process);
    if (const auto interpreter = map.find("interpreter"); interpreter && !map.find("script")) {
      refuse(*interpreter, "needs 'script'");
    }
    task.set_payload(serialized(map.where(), process));
    return;
  }
  for (const std::string& key : process_keys) {
    if (const auto stray = map.find(key)) refuse(*stray, "needs one of run, argv, script");
  }
  if (payload && given.empty()) refuse(*payload, "needs 'type', which selects the handler");
  if (!payload) return;
  if (!content_type || task.content_type().find("json") != std::string::npos)
    return task.set_payload(serialized(*payload, to_json(*payload)));
  if (is_template(*payload)) refuse(*payload, "can contain an expression only if content_type is JSON");
  task.set_payload(read_bounded(*payload, limits.payload_bytes_max));
}

/// A step that waits or ends the plan has nothing to run.
void refuse_work(const map_reader& map) {
  for (const char* key : {"type", "payload", "run", "argv", "script", "repeat", "on_exit"}) {
    if (const auto found = map.find(key))
      refuse(*found, "cannot be combined with 'wait' or 'end_plan', which run nothing on a worker");
  }
}

/// What a step with items cannot have. Of the defaults it takes no time in the queue: items wait as long as they must.
void check_array(const map_reader& map, v1::TaskSpec& task) {
  const auto timeouts = map.find("timeouts");
  if (timeouts && map_reader{*timeouts, {"queue", "run", "total"}}.find("queue")) {
    refuse(*timeouts, "a step with items cannot have a queue timeout");
  }
  if (task.has_timeouts()) task.mutable_timeouts()->clear_queue_ms();
}

}  // namespace

const std::vector<std::string>& step_keys() {
  static const std::vector<std::string> keys =
      concatenated(concatenated(concatenated(concatenated({"name", "needs"}, rule_keys), item_keys), own_keys),
                   concatenated(shared_keys, process_keys));
  return keys;
}

std::vector<std::string> single_task_keys() {
  return concatenated({"run", "argv", "script", "interpreter", "env", "cwd", "stdin", "payload", "content_type",
                       "title", "description"},
                      shared_keys);
}

std::optional<field> find_named(const map_reader& map, const key_names& names, const std::string& path) {
  for (const auto& [part, keys] : names) {
    if (path.find(part) == std::string::npos) continue;
    for (const char* key : keys) {
      if (auto found = map.find(key)) return found;
    }
  }
  return std::nullopt;
}

std::optional<field> find_step_key(const map_reader& step, const std::string& path) {
  if (auto renamed = find_named(step, renamed_step_fields, path)) return renamed;
  std::istringstream parts{path};
  for (std::string part; std::getline(parts, part, '.');) {
    if (part == "name") continue;  // every step has this key, and many inner fields have this name
    if (auto found = step.find(part.substr(0, part.find('[')))) return found;
  }
  return std::nullopt;
}

void read_limits(const field& where, google::protobuf::RepeatedPtrField<v1::LimitUse>& uses) {
  uses.Clear();
  const auto items = where.node.is_list() ? read_items(where) : std::vector<field>{where};
  for (const field& item : items) {
    v1::LimitUse& use = *uses.Add();
    if (!item.node.is_mapping()) {
      const std::string text = read_name(item, 2 * limits.label_value_bytes_max);
      refuse_expression(item, text);
      const auto short_form = core::parse_limit_use(text);
      if (!short_form) refuse(item, short_form.failure().message);
      use = *short_form;
      continue;
    }
    const map_reader map{item, {"name", "key", "units"}};
    const field name = map.require("name");
    use.set_name(read_name(name, limits.name_bytes_max));
    refuse_expression(name, use.name());
    if (const auto key = map.find("key")) use.set_key(read_name(*key, limits.label_value_bytes_max));
    if (const auto units = map.find("units"))
      use.set_units(static_cast<std::uint32_t>(read_integer(*units, 1, units_max)));
  }
}

void read_labels(const field& where, google::protobuf::RepeatedPtrField<v1::Label>& labels, bool may_be_template) {
  for (const auto& [key, value] : read_entries(where)) {
    if (key.empty() || key.size() > limits.name_bytes_max) {
      refuse(value, "a label key must have 1 to " + std::to_string(limits.name_bytes_max) + " bytes");
    }
    if (has_control_character(key)) refuse(value, "has a control character");
    const std::string text = read_text(value);
    if (!may_be_template) refuse_expression(value, text);
    if (text.size() > limits.label_value_bytes_max) {
      refuse(value, "has " + std::to_string(text.size()) + " bytes; at most " +
                        std::to_string(limits.label_value_bytes_max) + " are allowed");
    }
    const auto same =
        std::find_if(labels.begin(), labels.end(), [&, &name = key](const auto& label) { return label.key() == name; });
    v1::Label* label = same == labels.end() ? labels.Add() : &*same;
    label->set_key(key);
    label->set_value(text);
  }
  if (labels.size() > static_cast<int>(limits.labels_max)) {
    refuse(where, "has " + std::to_string(labels.size()) + " labels; at most " + std::to_string(limits.labels_max) +
                      " are allowed");
  }
}

step_defaults read_defaults(const field& where, step_defaults defaults) {
  const map_reader map{where, concatenated(concatenated(shared_keys, process_default_keys), {"cache"})};
  read_shared_fields(map, defaults.step);
  read_process_fields(map, defaults.process);
  v1::PlanStepSpec cached;
  if (defaults.cache) *cached.mutable_task()->mutable_cache() = *defaults.cache;
  read_file_fields(map, {}, cached);
  defaults.cache = cached.task().has_cache() ? std::optional{cached.task().cache()} : std::nullopt;
  return defaults;
}

step_defaults inherited_defaults(step_defaults outer, const map_reader& map, const v1::PlanStepSpec& step) {
  // The inner steps get these from their step when it runs, and that may override them.
  v1::TaskSpec& task = *outer.step.mutable_task();
  task.clear_queue();
  task.clear_priority();
  task.clear_fairness();
  const std::string type = outer.step.placement().type();
  outer.step.clear_placement();
  if (!type.empty()) outer.step.mutable_placement()->set_type(type);
  // Polling and cleanup must run every time. The only `cache` that such a step can have is `false`.
  if (step.has_repeat() || step.is_finally() || map.find("cache")) outer.cache.reset();
  return outer;
}

v1::PlanStepSpec read_step(const field& where, const step_defaults& defaults, const local_file_finder& find,
                           bool is_finally) {
  const map_reader map{where, step_keys()};
  const bool has_plan = map.find("plan").has_value();
  v1::PlanStepSpec step = has_plan ? sub_plan_defaults(defaults.step) : defaults.step;
  step.set_name(read_name(map.require("name"), limits.name_bytes_max));
  if (const auto needs = map.find("needs")) {
    for (const auto& need : read_texts(*needs, limits.step_needs_max, limits.name_bytes_max)) step.add_needs(need);
  }
  read_own_fields(map, *step.mutable_task());
  if (is_finally) step.set_fails_plan(true);
  read_rules(map, step);
  if (is_no_work(step)) {
    step.mutable_task()->clear_type();
    step.clear_placement();
    refuse_work(map);
  }
  read_shared_fields(map, step);
  read_sub_plan_fields(map, step);
  if (!is_no_work(step) && !has_plan) read_payload(map, defaults, step);
  if (type_of(step).empty() && !has_plan) step.clear_placement();  // no worker gets it
  read_fan_out(map, *step.mutable_task());
  for (const std::string& source : step.task().fan_out().items_of()) {
    if (std::find(step.needs().begin(), step.needs().end(), source) == step.needs().end()) step.add_needs(source);
  }
  if (step.task().has_fan_out()) check_array(map, *step.mutable_task());
  find_templates(step);
  step.set_is_finally(is_finally);
  // Polling and cleanup must run every time.
  if (defaults.cache && !type_of(step).empty() && !has_plan && !step.has_repeat() && (!is_finally || map.find("cache")))
    *step.mutable_task()->mutable_cache() = *defaults.cache;
  read_file_fields(map, find, step);
  return step;
}

}  // namespace hive::plan_files
