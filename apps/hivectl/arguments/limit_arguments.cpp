#include "apps/hivectl/arguments/limit_arguments.hpp"

#include "apps/hivectl/arguments/word_argument.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"
#include "core/validation/limit_checks.hpp"

namespace hive::hivectl {
namespace {

/// 0 if the text is not a count.
std::uint32_t parse_count(std::string_view text) { return parse_number<std::uint32_t>(text).value_or(0); }

/// "s", "min" and "hour" are one of that unit.
std::string period_of(const std::string& text) {
  if (text == "s" || text == "sec" || text == "second") return "1s";
  if (text == "m" || text == "min" || text == "minute") return "1m";
  if (text == "h" || text == "hour") return "1h";
  return text == "d" || text == "day" ? "1d" : text;
}

}  // namespace

result<v1::LimitUse> parse_limit_option(const std::string& text) {
  auto use = core::parse_limit_use(text);
  return use ? std::move(use) : error{errc::invalid_argument, use.failure().message, "--limit"};
}

result<void> set_fairness(const std::string& text, v1::TaskSpec& spec) {
  if (text.empty()) return {};
  const std::size_t equals = text.rfind('=');
  v1::Fairness& fairness = *spec.mutable_fairness();
  fairness.set_key(text.substr(0, equals));
  if (equals == std::string::npos) return {};
  fairness.set_weight(parse_count(std::string_view{text}.substr(equals + 1)));
  if (fairness.weight() != 0) return {};
  return error{errc::invalid_argument, "'" + text + "' must be KEY or KEY=WEIGHT, with a weight from 1 to 1000",
               "--fair-key"};
}

result<void> set_unique(const unique_options& options, v1::TaskSpec& spec) {
  if (options.key.empty()) return {};
  v1::Unique& unique = *spec.mutable_unique();
  unique.set_key(options.key);
  unique.set_lasting(parse_word<v1::Unique::While>(options.lasting, *v1::Unique::While_descriptor()));
  unique.set_on_conflict(parse_word<v1::Unique::OnConflict>(options.on_conflict, *v1::Unique::OnConflict_descriptor()));
  if (options.duration.empty()) return {};
  const auto duration = parse_duration_ms(options.duration);
  if (!duration) return error{errc::invalid_argument, duration.failure().message, "--unique-for"};
  unique.set_for_ms(*duration);
  return {};
}

result<v1::Rate> parse_rate(const std::string& text, std::uint32_t burst) {
  const std::size_t slash = text.find('/');
  const std::uint32_t count = parse_count(std::string_view{text}.substr(0, slash));
  const auto per = parse_duration_ms(slash == std::string::npos ? "0" : period_of(text.substr(slash + 1)));
  if (count == 0 || !per || *per == 0)
    return error{errc::invalid_argument, "'" + text + "' must be COUNT/DURATION, such as 100/1m", "--rate"};
  v1::Rate rate;
  rate.set_count(count);
  rate.set_per_ms(*per);
  rate.set_burst(burst);
  return rate;
}

std::string rate_text(const v1::Rate& rate) {
  if (rate.count() == 0) return {};
  return std::to_string(rate.count()) + "/" + format_duration_ms(rate.per_ms()) +
         (rate.burst() > 1 ? ", " + std::to_string(rate.burst()) + " at once" : "");
}

}  // namespace hive::hivectl
