#include <algorithm>
#include <charconv>

#include "base/base64.hpp"
#include "base/json_scanner.hpp"
#include "base/nearest_name.hpp"
#include "client/values.hpp"

namespace hive::detail {
namespace {

/// Whether the whole token is such a number.
template <class Number>
bool parse_number(std::string_view token, Number& value) {
  if (std::is_integral_v<Number> && token == "-0") token = "0";
  const auto [end, code] = std::from_chars(token.data(), token.data() + token.size(), value);
  return code == std::errc{} && end == token.data() + token.size();
}

}  // namespace

json_reader::json_reader(json_scanner& scanner, bool is_input)
    : scanner_(scanner), is_input_(is_input), next_(scanner.next()) {}

void json_reader::read(std::string_view json, std::string_view path, bool is_input, consumer consume, void* into) {
  if (json.empty()) json = "null";
  try {
    json_scanner scanner{json};
    json_reader reader{scanner, is_input};
    consume(reader, into);
    const auto end = static_cast<std::size_t>(reader.taken_end_ - json.data());
    if (skip_json_space(json, end) != json.size()) refuse("has text after the value");
  } catch (const bad_value&) {
    // To the reader, broken syntax is only an unexpected token.
    if (const auto checked = check_json(json); !checked) throw bad_value{path, checked.failure().message};
    rethrow_in(path);
  }
}

std::string_view json_reader::take() {
  if (next_ == json_token::invalid || next_ == json_token::done) refuse("is not valid JSON");
  const std::string_view token = scanner_.token();
  taken_end_ = token.data() + token.size();
  depth_ = scanner_.depth();
  next_ = scanner_.next();
  return token;
}

std::string_view json_reader::take(json_token wanted, const char* description) {
  if (next_ != wanted) expected(description);
  return take();
}

// The message shows no string, because that may be a secret.
void json_reader::expected(const std::string& description) const {
  constexpr std::size_t shown_bytes_max = 40;
  std::string found{scanner_.token().substr(0, shown_bytes_max)};
  if (scanner_.token().size() > shown_bytes_max) found += "...";
  if (next_ == json_token::string) found = "a string";
  if (next_ == json_token::begin_list) found = "a list";
  if (next_ == json_token::begin_object) found = "an object";
  refuse("must be " + description + ", got " + found);
}

bool json_reader::take_null() {
  if (next_ != json_token::literal || scanner_.token() != "null") return false;
  take();
  return true;
}

bool json_reader::boolean() {
  if (next_ != json_token::literal || scanner_.token() == "null") expected("true or false");
  return take() == "true";
}

std::int64_t json_reader::integer(std::int64_t min, std::int64_t max) {
  std::int64_t value = 0;
  if (next_ != json_token::number || !parse_number(scanner_.token(), value) || value < min || value > max) {
    expected("an integer from " + std::to_string(min) + " to " + std::to_string(max));
  }
  take();
  return value;
}

std::uint64_t json_reader::unsigned_integer(std::uint64_t max) {
  std::uint64_t value = 0;
  if (next_ != json_token::number || !parse_number(scanner_.token(), value) || value > max) {
    expected("an integer from 0 to " + std::to_string(max));
  }
  take();
  return value;
}

void json_reader::number(double& value) {
  if (next_ == json_token::number && !parse_number(scanner_.token(), value)) expected("in the range of a double");
  take(json_token::number, "a number");
}

void json_reader::number(float& value) {
  if (next_ == json_token::number && !parse_number(scanner_.token(), value)) expected("in the range of a float");
  take(json_token::number, "a number");
}

std::string json_reader::text() { return json_string_value(take(json_token::string, "a string")); }

std::vector<std::byte> json_reader::binary() {
  const auto content = from_base64(json_string_value(take(json_token::string, "a string in base64")));
  if (!content) refuse("is not valid base64");
  const auto view = std::as_bytes(std::span{*content});
  return {view.begin(), view.end()};
}

std::string_view json_reader::raw() {
  const std::size_t outer_depth = depth_;
  const char* const begin = take().data();
  while (depth_ > outer_depth) take();
  return {begin, taken_end_};
}

void json_reader::open_list() { take(json_token::begin_list, "a list"); }

void json_reader::open_object() {
  if (is_input_ && depth_ == 0 && take_null()) return;
  take(json_token::begin_object, "an object");
}

bool json_reader::has_item() {
  if (next_ != json_token::end_list) return true;
  take();
  return false;
}

std::optional<std::string> json_reader::next_key() {
  if (next_ == json_token::key) return json_string_value(take());
  if (depth_ > 0) take();  // The null of a missing input has no end.
  return std::nullopt;
}

std::size_t json_reader::next_member(std::span<const std::string_view> names) {
  while (const auto key = next_key()) {
    const auto found = std::find(names.begin(), names.end(), *key);
    if (found != names.end()) return static_cast<std::size_t>(found - names.begin());
    try {
      if (is_input_ && depth_ == 1)
        refuse("is not a member of the input" + did_you_mean(*key, {names.begin(), names.end()}));
    } catch (const bad_value&) {
      rethrow_in_member(*key);
    }
    raw();
  }
  return names.size();
}

}  // namespace hive::detail
