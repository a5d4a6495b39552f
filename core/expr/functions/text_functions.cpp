#include <cstring>
#include <optional>
#include <utility>

#include "core/expr/functions/functions.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

bool are_texts(const function_call& call) {
  for (const value& argument : call.arguments) {
    if (!argument.is_string()) return false;
  }
  return true;
}

/// Replaces each letter between `first` and `last` by the one so far from it.
result<value> shift_letters(const function_call& call, char first, char last, int distance) {
  if (!are_texts(call)) return refuse_arguments(call);
  std::string text = call[0].as_string();
  for (char& letter : text) {
    if (letter >= first && letter <= last) letter = static_cast<char>(letter + distance);
  }
  return produced(std::move(text), call.cost);
}

/// The parts of a text, one after the other.
class splitter {
 public:
  splitter(std::string_view text, std::string_view separator) : text_(text), separator_(separator) {}

  /// Nothing at the end.
  std::optional<std::string_view> next() {
    if (is_done_) return {};
    if (separator_.empty()) return next_character();
    const std::size_t end = find_text(text_, separator_, offset_);
    if (end == std::string_view::npos) return rest();
    const std::size_t begin = std::exchange(offset_, end + separator_.size());
    return text_.substr(begin, end - begin);
  }

  /// All that next() has not given; nothing follows.
  std::optional<std::string_view> rest() {
    if (std::exchange(is_done_, true) || (separator_.empty() && offset_ == text_.size())) return {};
    return text_.substr(offset_);
  }

 private:
  std::optional<std::string_view> next_character() {
    if (offset_ == text_.size()) return {};
    const std::size_t begin = offset_;
    next_code_point(text_, offset_);
    return text_.substr(begin, offset_ - begin);
  }

  std::string_view text_;
  std::string_view separator_;
  std::size_t offset_ = 0;
  bool is_done_ = false;
};

}  // namespace

/// memmem() takes linear time whatever is searched; std::string::find() does not.
std::size_t find_text(std::string_view text, std::string_view wanted, std::size_t from) {
  if (wanted.empty()) return from;
  const void* found = memmem(text.data() + from, text.size() - from, wanted.data(), wanted.size());
  if (found == nullptr) return std::string_view::npos;
  return static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

result<value> evaluate_matches(const function_call& call) {
  if (!are_texts(call)) return refuse_arguments(call);
  const auto answer = [&call](const regex& pattern) -> result<value> {
    const auto is_match = pattern.matches(call[0].as_string(), call.cost);
    return is_match ? result<value>{value{*is_match}} : is_match.failure();
  };
  if (call.pattern != nullptr) return answer(*call.pattern);
  const auto pattern = regex::parse(call[1].as_string());
  // One that is refused may have been read nearly to its end.
  if (!call.cost.spend(pattern ? pattern->work() : regex::work_max)) return out_of_work(call.cost);
  if (!pattern) return pattern.failure();
  return answer(*pattern);
}

result<value> evaluate_starts_with(const function_call& call) {
  if (!are_texts(call)) return refuse_arguments(call);
  if (!call.cost.spend_bytes(call[1].as_string().size())) return out_of_work(call.cost);
  return value{call[0].as_string().starts_with(call[1].as_string())};
}

result<value> evaluate_ends_with(const function_call& call) {
  if (!are_texts(call)) return refuse_arguments(call);
  if (!call.cost.spend_bytes(call[1].as_string().size())) return out_of_work(call.cost);
  return value{call[0].as_string().ends_with(call[1].as_string())};
}

result<value> evaluate_contains(const function_call& call) {
  if (!are_texts(call)) return refuse_arguments(call);
  if (!call.cost.spend_bytes(call[0].as_string().size() + call[1].as_string().size())) return out_of_work(call.cost);
  return value{find_text(call[0].as_string(), call[1].as_string(), 0) != std::string_view::npos};
}

result<value> evaluate_lower_ascii(const function_call& call) { return shift_letters(call, 'A', 'Z', 'a' - 'A'); }

result<value> evaluate_upper_ascii(const function_call& call) { return shift_letters(call, 'a', 'z', 'A' - 'a'); }

/// As CEL's: no separator splits into characters; a limit of 0 gives nothing, a negative one is none.
result<value> evaluate_split(const function_call& call) {
  const bool has_limit = call.arguments.size() > 2;
  if (!call[0].is_string() || !call[1].is_string() || (has_limit && !call[2].is_int())) return refuse_arguments(call);
  const std::int64_t limit = has_limit ? call[2].as_int() : -1;
  list parts;
  if (limit == 0) return value{std::move(parts)};
  if (!call.cost.spend_bytes(call[0].as_string().size())) return out_of_work(call.cost);
  splitter text{call[0].as_string(), call[1].as_string()};
  std::uint64_t bytes = 0;
  while (true) {
    const bool is_last = limit > 0 && parts.size() + 1 == static_cast<std::uint64_t>(limit);
    const auto part = is_last ? text.rest() : text.next();
    if (!part) return value{std::move(parts)};
    bytes += value::bytes_of_one + part->size();
    if (!call.cost.spend(1)) return out_of_work(call.cost);
    if (!call.cost.has_room(bytes)) return out_of_room(call.cost);
    parts.emplace_back(*part);
  }
}

result<value> evaluate_join(const function_call& call) {
  const bool has_separator = call.arguments.size() > 1;
  if (!call[0].is_list() || (has_separator && !call[1].is_string())) return refuse_arguments(call);
  const std::string separator = has_separator ? call[1].as_string() : std::string{};
  std::string text;
  for (const value& element : call[0].as_list()) {
    if (&element != &call[0].as_list().front()) text += separator;
    if (!call.cost.spend(1) || !pay_for_text(element, call.cost)) return out_of_work(call.cost);
    text += to_text(element);
    if (!call.cost.has_room(text.size())) return out_of_room(call.cost);
  }
  return produced(std::move(text), call.cost);
}

/// 'it'\''s': within single quotes a shell reads everything as it stands, so that nothing else needs care.
result<value> evaluate_quote(const function_call& call) {
  if (!pay_for_text(call[0], call.cost)) return out_of_work(call.cost);
  const std::string text = to_text(call[0]);
  std::string word = "'";
  for (const char letter : text) {
    if (letter == '\0')
      return error{errc::invalid_argument, "quote(): a shell word cannot contain a NUL character", {}};
    if (letter == '\'') {
      word += R"('\'')";
    } else {
      word += letter;
    }
  }
  return produced(std::move(word += '\''), call.cost);
}

}  // namespace hive::expr
