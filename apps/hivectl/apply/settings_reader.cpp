#include "apps/hivectl/apply/settings_reader.hpp"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "apps/hivectl/arguments/limit_arguments.hpp"
#include "apps/hivectl/arguments/word_argument.hpp"
#include "apps/hivectl/definitions/definition_arguments.hpp"
#include "base/normal_word.hpp"
#include "base/time_text.hpp"
#include "core/cron/calendar.hpp"
#include "core/queries/queries.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/retention_check.hpp"
#include "core/validation/schedule_check.hpp"
#include "core/validation/text_rules.hpp"
#include "core/webhooks/webhook_url.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/steps/step_reader.hpp"

namespace hive::hivectl {
namespace {

using plan_files::field;
using plan_files::map_reader;
using plan_files::yaml_node;

constexpr std::int64_t count_max = 4'000'000'000;

/// Refuses the field with the message of a failed check.
template <class Value>
void require_at(const field& where, const result<Value>& checked) {
  if (!checked) plan_files::refuse(where, checked.failure().message);
}

std::uint32_t count_of(const map_reader& map, const char* key) {
  const auto found = map.find(key);
  return found ? static_cast<std::uint32_t>(plan_files::read_integer(*found, 0, count_max)) : 0;
}

std::int64_t duration_ms_of(const map_reader& map, const char* key) {
  const auto found = map.find(key);
  return found ? plan_files::read_duration_ms(*found) : 0;
}

void read_texts_into(const map_reader& map, const char* key, google::protobuf::RepeatedPtrField<std::string>& texts) {
  constexpr std::size_t items_max = 1'000;
  constexpr std::size_t bytes_max = 1'024;
  const auto found = map.find(key);
  if (!found) return;
  for (std::string& text : plan_files::read_texts(*found, items_max, bytes_max)) texts.Add(std::move(text));
}

template <class Enum>
Enum word_of_key(const map_reader& map, const char* key, const google::protobuf::EnumDescriptor& known) {
  const auto found = map.find(key);
  if (!found) return {};
  const Enum value = parse_word<Enum>(normal_word(plan_files::read_text(*found)), known);
  if (value != Enum{}) return value;
  std::string words;
  for (int i = 1; i < known.value_count(); ++i) words += (i == 1 ? "" : ", ") + schema::enum_word(*known.value(i));
  plan_files::refuse(*found, "must be one of " + words);
}

/// The keys that queues, limits and the keys of limits share.
template <class Settings>
void read_bounds(const map_reader& map, Settings& settings) {
  settings.set_max_running(count_of(map, "max_running"));
  const auto rate = map.find("rate");
  if (const auto burst = map.find("burst"); burst && !rate) plan_files::refuse(*burst, "needs 'rate'");
  if (!rate) return;
  const auto parsed = parse_rate(plan_files::read_text(*rate), count_of(map, "burst"));
  require_at(*rate, parsed);
  *settings.mutable_rate() = *parsed;
}

std::int64_t read_retention_ms(const field& where) {
  const std::int64_t ms = plan_files::read_duration_ms(where);
  if (ms == 0 || !core::is_valid_retention(ms)) plan_files::refuse(where, "must be from 1 second to 3650 days");
  return ms;
}

/// A mapping of outcomes to durations, for a task or a queue.
template <class Settings>
void read_outcome_retention(const field& where, Settings& settings) {
  const map_reader map{where, {"completed", "failed", "canceled"}};
  if (const auto time = map.find("completed")) settings.mutable_retention()->set_completed_ms(read_retention_ms(*time));
  if (const auto time = map.find("failed")) settings.mutable_retention()->set_failed_ms(read_retention_ms(*time));
  if (const auto time = map.find("canceled")) settings.mutable_retention()->set_canceled_ms(read_retention_ms(*time));
}

yaml_node text_node(const std::string& text, int line = 0) {
  auto content = std::make_shared<yaml_node::content>();
  content->type = yaml_node::kind::text;
  content->text = text;
  content->line = line;
  return yaml_node{std::move(content)};
}

/// A task is written like a step of a plan that has no name and no rules, and can also have a retention.
v1::TaskSpec read_scheduled_task(const field& where) {
  std::vector<std::string> keys = plan_files::single_task_keys();
  keys.emplace_back("retention");
  const map_reader map{where, keys};
  auto named = std::make_shared<yaml_node::content>();
  named->type = yaml_node::kind::mapping;
  named->line = where.node.line();
  for (const auto& [key, value] : plan_files::read_entries(where)) {
    if (key != "retention") named->entries.emplace_back(text_node(key, value.key_line), value.node);
  }
  named->entries.emplace_back(text_node("name"), text_node("task"));
  const v1::PlanStepSpec step =
      plan_files::read_step({where.file_name, where.path, yaml_node{std::move(named)}, where.key_line}, {});
  if (step.has_placement() || !step.retry_condition().empty() || step.retry_time_ms() != 0) {
    plan_files::refuse(where,
                       "only the steps of a plan can have retry.when, retry.max_time, or expressions outside the title "
                       "and payload: start a definition instead");
  }
  if (step.task().type().empty()) plan_files::refuse(map.where(), "needs one of run, argv, script and type");
  v1::TaskSpec task = step.task();
  if (const auto retention = map.find("retention")) read_outcome_retention(*retention, task);
  return task;
}

v1::DefinitionCall read_scheduled_call(const field& definition, const std::optional<field>& parameters) {
  auto call = parse_definition_name(plan_files::read_text(definition));
  require_at(definition, call);
  if (!parameters) return *std::move(call);
  for (const auto& [name, value] : plan_files::read_entries(*parameters)) {
    for (std::string& text : plan_files::number_spellings(plan_files::to_json(value))) {
      v1::Label& spelling = *call->add_number_spellings();
      spelling.set_key(name);
      spelling.set_value(std::move(text));
    }
  }
  call->set_arguments(plan_files::json_text(plan_files::to_json(*parameters)));
  return *std::move(call);
}

}  // namespace

v1::Queue read_queue_entry(const std::string& name, const field& where) {
  const map_reader map{where,
                       {"max_running", "rate", "burst", "max_queued", "weight", "aging", "retention", "max_attempts",
                        "backoff", "queue_timeout", "run_timeout", "total_timeout", "reserve_after"}};
  v1::Queue queue;
  queue.set_name(name);
  read_bounds(map, queue);
  queue.set_max_queued(count_of(map, "max_queued"));
  queue.set_weight(count_of(map, "weight"));
  queue.set_aging_ms(duration_ms_of(map, "aging"));
  queue.set_reserve_after_ms(duration_ms_of(map, "reserve_after"));
  if (const auto retention = map.find("retention"); retention && retention->node.is_mapping()) {
    read_outcome_retention(*retention, queue);
  } else {
    queue.set_retention_ms(duration_ms_of(map, "retention"));
  }
  v1::RetryPolicy retry;
  retry.set_max_attempts(count_of(map, "max_attempts"));
  retry.set_backoff_initial_ms(duration_ms_of(map, "backoff"));
  if (retry.ByteSizeLong() != 0) *queue.mutable_retry() = retry;
  v1::Timeouts timeouts;
  timeouts.set_queue_ms(duration_ms_of(map, "queue_timeout"));
  timeouts.set_run_ms(duration_ms_of(map, "run_timeout"));
  timeouts.set_total_ms(duration_ms_of(map, "total_timeout"));
  if (timeouts.ByteSizeLong() != 0) *queue.mutable_timeouts() = timeouts;
  require_at(where, core::check_queue(queue, plan_files::limits));
  return queue;
}

v1::Limit read_limit_entry(const std::string& name, const field& where) {
  const map_reader map{where, {"max_running", "rate", "burst", "total", "reserve_after", "keys"}};
  v1::Limit limit;
  limit.set_name(name);
  read_bounds(map, limit);
  limit.set_total(count_of(map, "total"));
  limit.set_reserve_after_ms(duration_ms_of(map, "reserve_after"));
  if (const auto keys = map.find_filled("keys")) {
    for (const auto& [key, value] : plan_files::read_entries(*keys)) {
      v1::KeyLimit& own = *limit.add_keys();
      own.set_key(key);
      read_bounds(map_reader{value, {"max_running", "rate", "burst"}}, own);
    }
  }
  std::sort(limit.mutable_keys()->pointer_begin(), limit.mutable_keys()->pointer_end(),
            [](const v1::KeyLimit* left, const v1::KeyLimit* right) { return left->key() < right->key(); });
  require_at(where, core::check_limit(limit, plan_files::limits));
  return limit;
}

v1::ScheduleSpec read_schedule_entry(const std::string& name, const field& where) {
  const map_reader map{where,
                       {"cron", "time_zone", "every", "offset", "until", "overlap", "catch_up", "catch_up_window",
                        "catch_up_max", "jitter", "max_firings", "definition", "params", "task"}};
  v1::ScheduleSpec spec;
  spec.set_name(name);
  read_texts_into(map, "cron", *spec.mutable_cron());
  if (const auto zone = map.find("time_zone")) spec.set_time_zone(plan_files::read_text(*zone));
  spec.set_every_ms(duration_ms_of(map, "every"));
  spec.set_offset_ms(duration_ms_of(map, "offset"));
  if (const auto until = map.find("until")) {
    const auto time = parse_time(plan_files::read_text(*until));
    require_at(*until, time);
    spec.set_end_unix_ms(*time);
  }
  spec.set_overlap(word_of_key<v1::OverlapPolicy>(map, "overlap", *v1::OverlapPolicy_descriptor()));
  spec.set_catch_up(word_of_key<v1::CatchUp>(map, "catch_up", *v1::CatchUp_descriptor()));
  spec.set_catch_up_window_ms(duration_ms_of(map, "catch_up_window"));
  spec.set_catch_up_max(count_of(map, "catch_up_max"));
  spec.set_jitter_ms(duration_ms_of(map, "jitter"));
  spec.set_max_firings(count_of(map, "max_firings"));
  if (spec.cron().empty() == (spec.every_ms() == 0)) plan_files::refuse(where, "needs either 'cron' or 'every'");
  const auto definition = map.find("definition");
  const auto task = map.find("task");
  if (definition.has_value() == task.has_value()) plan_files::refuse(where, "needs either 'definition' or 'task'");
  const auto parameters = map.find_filled("params");
  if (parameters && task) plan_files::refuse(*parameters, "needs 'definition'");
  if (definition) *spec.mutable_definition() = read_scheduled_call(*definition, parameters);
  if (task) *spec.mutable_task() = read_scheduled_task(*task);
  require_at(where, core::check_schedule(spec, plan_files::limits));
  require_at(where, cron::calendar::make(spec));
  return spec;
}

v1::Webhook read_webhook_entry(const std::string& name, const field& where) {
  const map_reader map{where, {"url", "events", "types", "subjects", "secret_env"}};
  require_at(where, core::check_name(name, plan_files::limits.name_bytes_max, "name"));
  v1::Webhook webhook;
  webhook.set_name(name);
  webhook.set_url(plan_files::read_text(map.require("url")));
  if (const auto valid = core::check_webhook_url(webhook.url()); !valid)
    plan_files::refuse(map.require("url"), core::without_own_name(valid.failure()).message);
  read_texts_into(map, "events", *webhook.mutable_filter()->mutable_names());
  read_texts_into(map, "types", *webhook.mutable_filter()->mutable_task_types());
  read_texts_into(map, "subjects", *webhook.mutable_filter()->mutable_subjects());
  require_at(where, core::validate_filter(webhook.filter()));
  if (const auto variable = map.find("secret_env")) {
    const std::string variable_name = plan_files::read_text(*variable);
    const char* const secret = std::getenv(variable_name.c_str());  // NOLINT(concurrency-mt-unsafe): nothing sets it
    if (secret == nullptr || *secret == '\0')
      plan_files::refuse(*variable, "the environment variable " + variable_name + " is not set");
    webhook.set_secret(secret);
  }
  return webhook;
}

}  // namespace hive::hivectl
