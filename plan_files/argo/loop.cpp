#include "plan_files/argo/loop.hpp"

#include <algorithm>
#include <cstdio>
#include <optional>

#include "base/text.hpp"

namespace hive::plan_files {
namespace {

using loop_kind = argo_loop::kind;

constexpr std::int64_t sequence_items_max = 10'000;
constexpr const char* only_running = "is not known until the plan runs";

/// Fills the tags in the texts of an item.
void fill(json& item, const argo_scope& scope) {
  if (item.is_structured()) {
    for (json& part : item) fill(part, scope);
  } else if (item.is_string()) {
    const argo_text text = substitute(item.get_ref<const std::string&>(), scope);
    if (!is_constant(text)) throw argo_unsupported{std::string{"part of the item list "} + only_running};
    item = constant_of(text);
  }
}

argo_loop read_parameter(const field& where, const argo_scope& scope) {
  const argo_text text = substitute(read_text(where), scope);
  if (is_constant(text)) {
    const json list = read_exact_json(constant_of(text)).value_or(json{});
    if (!list.is_array()) refuse(where, "must be a JSON list, not " + kind_of(where.node));
    return {loop_kind::list, {list.begin(), list.end()}, 0, 0, {}};
  }
  if (text.size() != 1) throw argo_unsupported{"must be a single list value"};
  std::string list = text[0].text;
  constexpr std::string_view output = ".output";
  if (text[0].type == argo_piece::kind::value) return {loop_kind::computed, {}, 0, 0, list};
  if (list.starts_with("steps") && list.ends_with(output)) {
    list.replace(list.size() - output.size(), output.size(), ".json");
  } else if (!list.starts_with("params")) {
    throw argo_unsupported{"must be the output of a step, or a parameter of the workflow"};
  }
  return {loop_kind::computed, {}, 0, 0, list};
}

/// A bound of a sequence: a number, or an expression.
struct bound {
  std::optional<std::int64_t> number;
  std::string expression;
};

std::optional<bound> read_bound(const argo_map& map, const char* key, const argo_scope& scope) {
  const auto where = map.find(key);
  if (!where) return std::nullopt;
  const argo_text text = substitute(read_text(*where), scope);
  if (!is_constant(text)) return bound{std::nullopt, "int(" + as_expression(text) + ")"};
  const auto number = parse_number<std::int64_t>(constant_of(text));
  if (!number) refuse(*where, "must be a whole number, not '" + constant_of(text) + "'");
  return bound{number, std::to_string(*number)};
}

/// "user%02X" as Go formats it; only whole numbers can stand there.
std::string formatted(const field& where, const std::string& format, std::int64_t number) {
  const std::size_t percent = format.find('%');
  const std::size_t end = format.find_first_not_of("0123456789", percent == std::string::npos ? 0 : percent + 1);
  const bool is_known = percent != std::string::npos && end != std::string::npos && end - percent <= 4 &&
                        std::string_view{"dxXo"}.find(format[end]) != std::string_view::npos &&
                        format.find('%', end) == std::string::npos;
  if (!is_known) refuse(where, "must have one %d, %x or %o, which may have a width");
  const std::string directive = format.substr(percent, end - percent) + "ll" + format[end];
  char text[1100];
  std::snprintf(text, sizeof text, directive.c_str(), static_cast<long long>(number));  // NOLINT: checked above
  return format.substr(0, percent) + text + format.substr(end + 1);
}

argo_loop read_sequence(const field& where, const argo_scope& scope) {
  const argo_map map{where};
  const auto count = read_bound(map, "count", scope);
  const auto end = read_bound(map, "end", scope);
  const bound start = read_bound(map, "start", scope).value_or(bound{0, "0"});
  const auto format = map.find("format");
  if (count.has_value() == end.has_value()) refuse(where, "must have one of 'count' and 'end'");
  const bound& stop = count ? *count : *end;
  if (!start.number || !stop.number) {
    if (format) throw argo_unsupported{"'format' is supported only when the sequence's bounds are constants"};
    const bool is_from_0 = start.number == 0;
    const std::string length =
        count ? count->expression : end->expression + (is_from_0 ? "" : " - " + start.expression) + " + 1";
    const std::string shift = is_from_0 ? "" : ".map(i, i + " + start.expression + ")";
    return {loop_kind::computed, {}, 0, 0, "range(" + length + ")" + shift};
  }
  const std::int64_t first = *start.number;
  const std::int64_t last = count ? first + *count->number - 1 : *end->number;
  if (count && *count->number <= 0) return {loop_kind::list, {}, 0, 0, {}};
  if (!format && first <= last) return {loop_kind::range, {}, first, last, {}};
  if (std::abs(last - first) >= sequence_items_max) refuse(where, "has more than 10000 items");
  argo_loop made{loop_kind::list, {}, 0, 0, {}};
  for (std::int64_t i = first;; i += first <= last ? 1 : -1) {
    made.items.push_back(format ? json(formatted(*format, read_text(*format), i)) : json(i));
    if (i == last) return made;
  }
}

}  // namespace

argo_loop read_argo_loop(const argo_map& call, const argo_scope& scope) {
  if (const auto sequence = call.find("withSequence")) return read_sequence(*sequence, scope);
  if (const auto parameter = call.find("withParam")) return read_parameter(*parameter, scope);
  const auto items = call.find("withItems");
  if (!items) return {};
  if (items->node.is_text()) return read_parameter(*items, scope);
  json list = to_json(*items);
  fill(list, scope);
  return {loop_kind::list, {list.begin(), list.end()}, 0, 0, {}};
}

std::vector<json> written_items(const argo_loop& loop, std::size_t items_max) {
  if (loop.type == loop_kind::computed) {
    throw argo_unsupported{"items that are computed at run time are not supported for this kind of template"};
  }
  const std::size_t count =
      loop.type == loop_kind::range ? static_cast<std::size_t>(loop.last - loop.first) + 1 : loop.items.size();
  if (count > items_max) {
    throw argo_unsupported{"a template with several steps can be repeated for " + std::to_string(items_max) +
                           " items at most"};
  }
  std::vector<json> items = loop.items;
  for (std::int64_t i = loop.first; loop.type == loop_kind::range && i <= loop.last; ++i) items.emplace_back(i);
  return items;
}

v1::FanOut to_fan_out(const argo_loop& loop, const std::string& condition) {
  v1::FanOut made;
  if (loop.type == loop_kind::range && condition.empty()) {
    made.set_range_first(loop.first);
    made.set_range_last(loop.last);
    return made;
  }
  std::string list = loop.expression;
  if (loop.type == loop_kind::list) list = json_text(json(loop.items));
  if (loop.type == loop_kind::range) {
    list = "range(" + std::to_string(loop.last - loop.first + 1) + ").map(i, i + " + std::to_string(loop.first) + ")";
  }
  if (!condition.empty()) list += ".filter(item, " + condition + ")";
  const bool is_expression = loop.type != loop_kind::list || !condition.empty();
  made.set_items(is_expression ? json("${{ " + list + " }}").dump() : list);
  for (std::string& text : number_spellings(json(loop.items))) made.add_number_spellings(std::move(text));
  return made;
}

}  // namespace hive::plan_files
