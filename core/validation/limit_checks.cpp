#include "core/validation/limit_checks.hpp"

#include <algorithm>
#include <tuple>

#include "base/text.hpp"
#include "core/validation/apply_set_name.hpp"
#include "core/validation/retention_check.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int uses_max = 8;
constexpr std::uint32_t weight_max = 1'000;
constexpr int keys_max = 1'000;
constexpr std::uint32_t units_max = 1'000'000;
constexpr std::int64_t per_ms_max = 366LL * 24 * 3600 * 1000;
constexpr std::int64_t aging_ms_min = 1'000;

auto names_of(const v1::LimitUse& use) { return std::tie(use.name(), use.key()); }

result<void> check_key(const std::string& key, const core_limits& limits, const field_path& path) {
  return key.empty() ? result<void>{} : check_name(key, limits.label_value_bytes_max, path);
}

result<void> check_rate(const v1::Rate& rate, const field_path& path) {
  if (rate.count() == 0 || rate.count() > units_max) return out_of_range(path + "count", rate.count(), 1, units_max);
  if (rate.per_ms() < 1 || rate.per_ms() > per_ms_max)
    return out_of_range(path + "per_ms", rate.per_ms(), 1, per_ms_max);
  if (rate.burst() > units_max) return out_of_range(path + "burst", rate.burst(), 0, units_max);
  return {};
}

}  // namespace

result<void> check_limit_names(const std::string& name, const std::string& key, const core_limits& limits) {
  if (auto checked = check_name(name, limits.name_bytes_max, "name"); !checked) return checked;
  return check_key(key, limits, "key");
}

result<void> check_limit(const v1::Limit& limit, const core_limits& limits) {
  if (auto checked = check_name(limit.name(), limits.name_bytes_max, "limit.name"); !checked) return checked;
  if (auto checked = check_apply_set(limit.apply_set(), "limit.apply_set"); !checked) return checked;
  if (limit.has_rate()) {
    if (auto checked = check_rate(limit.rate(), "limit.rate."); !checked) return checked;
  }
  if (limit.reserve_after_ms() < 0 || limit.reserve_after_ms() > per_ms_max)
    return out_of_range("limit.reserve_after_ms", limit.reserve_after_ms(), 0, per_ms_max);
  if (limit.keys_size() > keys_max)
    return invalid("limit.keys",
                   "at most " + std::to_string(keys_max) + " entries, got " + std::to_string(limit.keys_size()));
  for (int i = 0; i < limit.keys_size(); ++i) {
    const std::string path = "limit.keys" + index_path(i) + ".";
    const v1::KeyLimit& own = limit.keys(i);
    if (auto checked = check_key(own.key(), limits, path + "key"); !checked) return checked;
    if (i > 0 && own.key() <= limit.keys(i - 1).key())
      return invalid(path + "key",
                     "keys must be sorted and unique; " + in_quotes(own.key()) + " is out of order or repeated");
    if (!own.has_rate()) continue;
    if (auto checked = check_rate(own.rate(), path + "rate."); !checked) return checked;
  }
  return {};
}

result<void> check_queue(const v1::Queue& queue, const core_limits& limits) {
  if (auto checked = check_name(queue.name(), limits.name_bytes_max, "queue.name"); !checked) return checked;
  if (auto checked = check_apply_set(queue.apply_set(), "queue.apply_set"); !checked) return checked;
  if (queue.weight() > weight_max) return out_of_range("queue.weight", queue.weight(), 0, weight_max);
  if (queue.aging_ms() != 0 && (queue.aging_ms() < aging_ms_min || queue.aging_ms() > per_ms_max))
    return out_of_range("queue.aging_ms", queue.aging_ms(), aging_ms_min, per_ms_max);
  if (auto checked = check_retention(queue.retention(), "queue."); !checked) return checked;
  if (!is_valid_retention(queue.retention_ms()))
    return invalid("queue.retention_ms", "must be from 1 second to 3650 days, or 0 for the node's retention");
  if (queue.reserve_after_ms() < 0 || queue.reserve_after_ms() > per_ms_max)
    return out_of_range("queue.reserve_after_ms", queue.reserve_after_ms(), 0, per_ms_max);
  if (auto checked = check_defaults(queue.retry(), queue.timeouts(), limits, "queue."); !checked) return checked;
  return queue.has_rate() ? check_rate(queue.rate(), "queue.rate.") : result<void>{};
}

result<hold_name> parse_hold_name(std::string_view name, const core_limits& limits) {
  const auto wrong = [&name] {
    return invalid("name", in_quotes(name) + " must be queue:NAME, type:NAME or label:KEY=VALUE");
  };
  const std::size_t colon = name.find(':');
  if (colon == std::string_view::npos) return wrong();
  hold_name what{hold_kind::label, name, name.substr(colon + 1)};
  const std::string_view kind = name.substr(0, colon);
  if (kind == "label") {
    const std::size_t equals = what.subject.find('=');
    if (equals == 0 || equals == std::string_view::npos) return wrong();
    if (auto checked = check_name(what.subject.substr(0, equals), limits.name_bytes_max, "name"); !checked)
      return checked.failure();
    if (auto checked = check_text(what.subject, limits.name_bytes_max + limits.label_value_bytes_max, "name"); !checked)
      return checked.failure();
    return what;
  }
  if (kind != "queue" && kind != "type") return wrong();
  what.kind = kind == "queue" ? hold_kind::queue : hold_kind::type;
  if (auto checked = check_name(what.subject, limits.name_bytes_max, "name"); !checked) return checked.failure();
  return what;
}

result<void> normalize_limit_uses(v1::TaskSpec& spec, const core_limits& limits, const field_path& path) {
  if (spec.queue() == "default") spec.clear_queue();
  auto& uses = *spec.mutable_limits();
  for (auto& use : uses) {
    if (use.units() == 0) use.set_units(1);
  }
  for (int i = 0; i < uses.size(); ++i) {
    for (int before = 0; before < i && i < uses_max; ++before) {
      if (names_of(uses[before]) != names_of(uses[i])) continue;
      return invalid(path + "limits" + index_path(i), "limit " + in_quotes(uses[i].name()) + " is given twice" +
                                                          (uses[i].key().empty() ? "" : " with the same key"));
    }
  }
  merge_limit_uses(uses);
  if (spec.has_fairness() && spec.fairness().weight() == 0) spec.mutable_fairness()->set_weight(1);
  if (spec.has_unique()) {
    v1::Unique& unique = *spec.mutable_unique();
    if (unique.lasting() == v1::Unique::WHILE_UNSPECIFIED) unique.set_lasting(v1::Unique::ACTIVE);
    if (unique.on_conflict() == v1::Unique::ON_CONFLICT_UNSPECIFIED) unique.set_on_conflict(v1::Unique::RETURN);
  }
  return check_limit_uses(spec, limits, path);
}

namespace {

result<void> check_keys(const v1::TaskSpec& spec, const core_limits& limits, const field_path& path) {
  if (spec.has_fairness()) {
    const v1::Fairness& fairness = spec.fairness();
    if (auto checked = check_name(fairness.key(), limits.name_bytes_max, path + "fairness.key"); !checked)
      return checked;
    if (fairness.weight() == 0 || fairness.weight() > weight_max)
      return out_of_range(path + "fairness.weight", fairness.weight(), 1, weight_max);
  }
  if (!spec.has_unique()) return {};
  const v1::Unique& unique = spec.unique();
  if (auto checked = check_name(unique.key(), limits.name_bytes_max, path + "unique.key"); !checked) return checked;
  if (!v1::Unique::While_IsValid(unique.lasting()) || unique.lasting() == v1::Unique::WHILE_UNSPECIFIED)
    return invalid(path + "unique.lasting", "must be waiting, active or always");
  if (!v1::Unique::OnConflict_IsValid(unique.on_conflict()) ||
      unique.on_conflict() == v1::Unique::ON_CONFLICT_UNSPECIFIED)
    return invalid(path + "unique.on_conflict", "must be return, reject, replace or restart");
  return check_duration(unique.for_ms(), path + "unique.for_ms");
}

}  // namespace

result<void> check_limit_uses(const v1::TaskSpec& spec, const core_limits& limits, const field_path& path) {
  if (!spec.queue().empty()) {
    if (auto checked = check_name(spec.queue(), limits.name_bytes_max, path + "queue"); !checked) return checked;
  }
  if (auto checked = check_keys(spec, limits, path); !checked) return checked;
  const auto& uses = spec.limits();
  if (uses.size() > uses_max)
    return invalid(path + "limits",
                   "at most " + std::to_string(uses_max) + " entries, got " + std::to_string(uses.size()));
  for (int i = 0; i < uses.size(); ++i) {
    const std::string at = path + "limits" + index_path(i);
    if (auto checked = check_name(uses[i].name(), limits.name_bytes_max, at + ".name"); !checked) return checked;
    if (auto checked = check_key(uses[i].key(), limits, at + ".key"); !checked) return checked;
    if (uses[i].units() == 0 || uses[i].units() > units_max)
      return out_of_range(at + ".units", uses[i].units(), 1, units_max);
    if (i > 0 && names_of(uses[i]) <= names_of(uses[i - 1])) return invalid(at, "is not sorted or occurs twice");
  }
  return {};
}

result<v1::LimitUse> parse_limit_use(const std::string& text) {
  v1::LimitUse use;
  use.set_units(1);
  std::string names = text;
  if (const std::size_t equals = text.rfind('='); equals != std::string::npos) {
    const std::uint32_t units = parse_number<std::uint32_t>(text.substr(equals + 1)).value_or(0);
    if (units == 0)
      return error{errc::invalid_argument, "'" + text + "' must end with a number of units after the =", {}};
    use.set_units(units);
    names.resize(equals);
  }
  const std::size_t colon = names.find(':');
  use.set_name(names.substr(0, colon));
  if (colon != std::string::npos) use.set_key(names.substr(colon + 1));
  if (!use.name().empty()) return use;
  return error{errc::invalid_argument, "'" + text + "' must be NAME, NAME:KEY or NAME:KEY=UNITS", {}};
}

void merge_limit_uses(google::protobuf::RepeatedPtrField<v1::LimitUse>& uses) {
  std::sort(uses.pointer_begin(), uses.pointer_end(),
            [](const v1::LimitUse* left, const v1::LimitUse* right) { return names_of(*left) < names_of(*right); });
  for (int i = uses.size() - 1; i > 0; --i) {
    if (names_of(uses[i]) != names_of(uses[i - 1])) continue;
    const std::uint64_t units = std::uint64_t{uses[i].units()} + uses[i - 1].units();
    uses[i - 1].set_units(static_cast<std::uint32_t>(std::min<std::uint64_t>(units, units_max)));
    uses.DeleteSubrange(i, 1);
  }
}

}  // namespace hive::core
