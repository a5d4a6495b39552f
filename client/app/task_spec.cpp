#include "client/app/task_spec.hpp"

#include <algorithm>
#include <cmath>
#include <set>
#include <string_view>

#include "base/hex_text.hpp"
#include "base/sha256.hpp"
#include "base/text.hpp"
#include "client/calls/text_rules.hpp"
#include "client/types.hpp"
#include "client/values/file_references.hpp"

namespace hive::detail {
namespace {

constexpr std::uint32_t fallback_attempts = 10;  // about four minutes with the node's default backoff
constexpr std::size_t key_bytes_max = 128;
constexpr std::size_t limit_key_bytes_max = 256;

[[noreturn]] void refuse_option(const char* option, const std::string& problem) {
  throw_call_error({errc::invalid_argument, problem, option});
}

template <class T>
std::optional<T> given_or(const std::optional<T>& given, const std::optional<T>& by_default) {
  return given ? given : by_default;
}

/// The key, or its hash if the node would refuse it. All SDKs compute the same one. The node must read a template.
std::string short_key(std::string_view key, std::size_t bytes_max = key_bytes_max) {
  const bool has_control = std::ranges::any_of(key, [](unsigned char one) { return one < 0x20 || one == 0x7f; });
  const bool is_kept = (key.size() <= bytes_max && !has_control) || key.find("${{") != std::string_view::npos;
  return is_kept ? std::string{key} : to_hex(sha256_bytes(key));
}

/// 0 if the option is not set.
std::int64_t milliseconds_of(const char* option, std::optional<duration> value, duration least = {}) {
  if (value && *value < least) refuse_option(option, "must be at least " + std::to_string(least.count()) + " ms");
  return value.value_or(duration{}).count();
}

std::uint32_t permille_of(const char* option, std::optional<double> value, int least, int most) {
  if (value && !(*value >= least && *value <= most))
    refuse_option(option, "must be a number from " + std::to_string(least) + " to " + std::to_string(most));
  return static_cast<std::uint32_t>(std::lround(value.value_or(0) * 1000));
}

v1::RetryPolicy retry_of(const task_options& given, const task_defaults& defaults) {
  const auto attempts = given_or(given.max_attempts, defaults.max_attempts);
  if (attempts == 0U) refuse_option("max_attempts", "must be more than 0; omit it for the default");
  if (defaults.max_attempts && attempts > defaults.max_attempts)
    refuse_option("max_attempts", "cannot be more than the " + std::to_string(*defaults.max_attempts) + " declared");
  v1::RetryPolicy retry;
  retry.set_max_attempts(attempts.value_or(0));
  retry.set_fallback_attempts(attempts ? 0 : fallback_attempts);
  retry.set_backoff_initial_ms(milliseconds_of("backoff", given_or(given.backoff, defaults.backoff), duration{1}));
  retry.set_backoff_max_ms(
      milliseconds_of("backoff_max", given_or(given.backoff_max, defaults.backoff_max), duration{1}));
  retry.set_backoff_multiplier_permille(
      permille_of("backoff_multiplier", given_or(given.backoff_multiplier, defaults.backoff_multiplier), 1, 100));
  retry.set_jitter_permille(
      permille_of("backoff_jitter", given_or(given.backoff_jitter, defaults.backoff_jitter), 0, 1));
  return retry;
}

void put_times(v1::TaskSpec& spec, const task_options& given, const task_defaults& defaults) {
  spec.set_delay_ms(milliseconds_of("delay", given.delay));
  if (given.start_at)
    spec.set_not_before_unix_ms(std::chrono::floor<duration>(given.start_at->time_since_epoch()).count());
  if (const auto ms = milliseconds_of("queue_timeout", given_or(given.queue_timeout, defaults.queue_timeout)))
    spec.mutable_timeouts()->set_queue_ms(ms);
  if (const auto ms = milliseconds_of("run_timeout", given_or(given.run_timeout, defaults.run_timeout)))
    spec.mutable_timeouts()->set_run_ms(ms);
  if (const auto ms = milliseconds_of("total_timeout", given_or(given.total_timeout, defaults.total_timeout)))
    spec.mutable_timeouts()->set_total_ms(ms);
  if (const auto ms = milliseconds_of("retention", given_or(given.retention, defaults.retention), duration{1'000})) {
    spec.mutable_retention()->set_completed_ms(ms);
    spec.mutable_retention()->set_failed_ms(ms);
    spec.mutable_retention()->set_canceled_ms(ms);
  }
}

/// Reads "NAME", "NAME:KEY" or "NAME:KEY=UNITS".
v1::LimitUse parse_limit(std::string_view text) {
  const std::size_t equals = text.rfind('=');
  const auto units = equals == std::string_view::npos ? 1 : parse_number<std::uint32_t>(text.substr(equals + 1));
  if (!units) refuse_option("limits", "'" + std::string{text} + "' must have a number of units after the '='");
  const std::string_view names = text.substr(0, equals);
  const std::size_t colon = names.find(':');
  v1::LimitUse use;
  use.set_name(std::string{names.substr(0, colon)});
  if (colon != std::string_view::npos) use.set_key(short_key(names.substr(colon + 1), limit_key_bytes_max));
  use.set_units(*units);
  return use;
}

void put_limits(v1::TaskSpec& spec, const task_options& given, const task_defaults& defaults) {
  std::vector<v1::LimitUse> added;
  for (const std::string& text : given.limits) added.push_back(parse_limit(text));
  for (const std::string_view text : defaults.limits) {
    if (text.empty()) continue;
    v1::LimitUse use = parse_limit(text);
    const auto replaces = [&](const v1::LimitUse& other) { return other.name() == use.name(); };
    if (std::ranges::none_of(added, replaces)) *spec.add_limits() = std::move(use);
  }
  for (v1::LimitUse& use : added) *spec.add_limits() = std::move(use);
}

void put_needs(v1::TaskSpec& spec, const task_options& given, const task_defaults& defaults) {
  std::set<std::string> given_names;
  for (const std::string& text : given.resources) given_names.insert(split_resource(text).first);
  for (const std::string_view text : defaults.resources) {
    if (text.empty()) continue;
    const auto [name, amount] = split_resource(text);
    if (!given_names.contains(name)) *spec.add_resources() = make_label(name, amount);
  }
  for (const std::string& text : given.resources) *spec.add_resources() = std::apply(make_label, split_resource(text));
  for (const std::string_view name : defaults.required_capabilities) {
    if (!name.empty() && std::ranges::count(given.required_capabilities, name) == 0)
      spec.add_required_capabilities(std::string{name});
  }
  for (const std::string& name : given.required_capabilities) spec.add_required_capabilities(name);
}

v1::Unique unique_of(const unique_options& given, const declared& called) {
  // In the order of the options' enums. A default is not sent, as in Python, because it counts for an idempotency key.
  constexpr std::array spans{v1::Unique::WAITING, v1::Unique::WHILE_UNSPECIFIED, v1::Unique::ALWAYS};
  constexpr std::array conflicts{v1::Unique::ON_CONFLICT_UNSPECIFIED, v1::Unique::REJECT, v1::Unique::REPLACE,
                                 v1::Unique::RESTART};
  if (given.key.empty()) refuse_option("unique.key", "must not be empty");
  v1::Unique unique;
  // Anybody can signal a workflow by its key, so that key must stay as its senders know it.
  unique.set_key(called.is_workflow ? given.key : short_key(called.type + (":" + given.key)));
  if (called.is_workflow) unique.set_is_type_checked(true);
  unique.set_lasting(spans.at(static_cast<std::size_t>(given.lasting)));
  unique.set_on_conflict(conflicts.at(static_cast<std::size_t>(given.on_conflict)));
  unique.set_is_serial(given.lasting == unique_options::span::waiting);
  return unique;
}

}  // namespace

std::pair<std::string, std::string> split_resource(std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos)
    refuse_option("resources", "'" + std::string{text} + "' must have a name and an amount, as in \"memory=4GiB\"");
  return {std::string{text.substr(0, equals)}, std::string{text.substr(equals + 1)}};
}

result<v1::TaskSpec> make_spec(const declared& called, std::string payload, const task_options& options) try {
  if (called.type == nullptr || *called.type == '\0') refuse_option("type", "must not be empty");
  const task_defaults& defaults = called.defaults;
  v1::TaskSpec spec = make_task(called.type, std::move(payload), options.title);
  spec.set_queue(options.queue.empty() ? std::string{defaults.queue} : options.queue);
  spec.set_priority(given_or(options.priority, defaults.priority).value_or(0));
  spec.set_idempotency_key(short_key(options.idempotency_key));
  *spec.mutable_retry() = retry_of(options, defaults);
  put_times(spec, options, defaults);
  put_limits(spec, options, defaults);
  put_needs(spec, options, defaults);
  *spec.mutable_files() = files_in(spec.payload());
  if (options.unique) *spec.mutable_unique() = unique_of(*options.unique, called);
  if (!options.fair_key.empty()) {
    spec.mutable_fairness()->set_key(short_key(options.fair_key));
    spec.mutable_fairness()->set_weight(1);
  }
  for (const auto& [key, value] : options.labels) *spec.add_labels() = make_label(key, value);
  for (const auto& [key, value] : options.worker_selector) *spec.add_worker_selector() = make_label(key, value);
  if (const auto checked = check_texts(spec); !checked) return checked.failure();
  return spec;
} catch (const call_error& refusal) {
  return refusal.cause();
}

}  // namespace hive::detail
