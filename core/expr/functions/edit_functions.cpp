// Functions of CEL's string extension. Positions count code points.
#include <optional>
#include <utility>

#include "core/expr/functions/functions.hpp"
#include "core/expr/functions/operators.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

/// Whether the first `texts` arguments are strings, and all others are integers.
bool has_texts_then_integers(const function_call& call, std::size_t texts) {
  for (std::size_t i = 0; i < call.arguments.size(); ++i) {
    if (i < texts ? !call[i].is_string() : !call[i].is_int()) return false;
  }
  return true;
}

/// Unicode's White_Space property.
bool is_white_space(char32_t point) {
  return (point >= 0x09 && point <= 0x0D) || point == 0x20 || point == 0x85 || point == 0xA0 || point == 0x1680 ||
         (point >= 0x2000 && point <= 0x200A) || point == 0x2028 || point == 0x2029 || point == 0x202F ||
         point == 0x205F || point == 0x3000;
}

/// The byte offset of a position, which may be the end of the text.
result<std::size_t> offset_of_position(const function_call& call, std::int64_t position) {
  const std::string& text = call[0].as_string();
  std::size_t offset = 0;
  std::int64_t passed = 0;
  for (; passed < position && offset < text.size(); ++passed) next_code_point(text, offset);
  if (passed == position) return offset;
  return refuse(std::string{call.which.name} + "(): position " + std::to_string(position) + " is outside a string of " +
                std::to_string(count_code_points(text)) + " characters");
}

}  // namespace

result<value> evaluate_trim(const function_call& call) {
  if (!has_texts_then_integers(call, 1)) return refuse_arguments(call);
  const std::string& text = call[0].as_string();
  if (!call.cost.spend_bytes(text.size())) return out_of_work(call.cost);
  std::optional<std::size_t> begin;
  std::size_t end = 0;
  for (std::size_t offset = 0; offset < text.size();) {
    const std::size_t before = offset;
    if (is_white_space(next_code_point(text, offset))) continue;
    begin = begin.value_or(before);
    end = offset;
  }
  return produced(begin ? text.substr(*begin, end - *begin) : std::string{}, call.cost);
}

/// A negative count replaces all. An empty OLD matches before each character and at the end.
result<value> evaluate_replace(const function_call& call) {
  if (!has_texts_then_integers(call, 3)) return refuse_arguments(call);
  const std::string& text = call[0].as_string();
  const std::string& old = call[1].as_string();
  if (!call.cost.spend_bytes(text.size() + old.size())) return out_of_work(call.cost);
  const std::int64_t count_max = call.arguments.size() > 3 ? call[3].as_int() : -1;
  std::string out;
  std::size_t copied = 0;
  for (std::int64_t count = 0; count != count_max; ++count) {
    std::size_t found = find_text(text, old, copied);
    if (found == std::string::npos || (old.empty() && count > 0 && found == text.size())) break;
    if (old.empty() && count > 0) next_code_point(text, found);
    if (!call.cost.spend(1)) return out_of_work(call.cost);
    out.append(text, copied, found - copied) += call[2].as_string();
    if (!call.cost.has_room(out.size())) return out_of_room(call.cost);
    copied = found + old.size();
  }
  return produced(std::move(out.append(text, copied)), call.cost);
}

result<value> evaluate_substring(const function_call& call) {
  if (!has_texts_then_integers(call, 1)) return refuse_arguments(call);
  const std::string& text = call[0].as_string();
  if (!call.cost.spend_bytes(text.size())) return out_of_work(call.cost);
  const auto begin = offset_of_position(call, call[1].as_int());
  if (!begin) return begin.failure();
  const auto end =
      call.arguments.size() > 2 ? offset_of_position(call, call[2].as_int()) : result<std::size_t>{text.size()};
  if (!end) return end.failure();
  if (*end < *begin) return refuse("substring(): the end is before the start");
  return produced(text.substr(*begin, *end - *begin), call.cost);
}

result<value> evaluate_index_of(const function_call& call) {
  if (!has_texts_then_integers(call, 2)) return refuse_arguments(call);
  const std::string_view text = call[0].as_string();
  if (!call.cost.spend_bytes(text.size() + call[1].as_string().size())) return out_of_work(call.cost);
  const auto begin = offset_of_position(call, call.arguments.size() > 2 ? call[2].as_int() : 0);
  if (!begin) return begin.failure();
  const std::size_t found = find_text(text, call[1].as_string(), *begin);
  if (found == std::string_view::npos) return value{-1};
  return value{static_cast<std::int64_t>(count_code_points(text.substr(0, found)))};
}

}  // namespace hive::expr
