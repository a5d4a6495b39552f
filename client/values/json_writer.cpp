#include <array>
#include <charconv>
#include <cmath>

#include "base/base64.hpp"
#include "base/json_scanner.hpp"
#include "base/utf8.hpp"
#include "client/json_stream.hpp"

namespace hive::detail {
namespace {

/// Writes the shortest text that gives the same number.
template <class Number>
void write_number(json_writer& to, Number value) {
  std::array<char, 32> digits{};
  char* end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
  if constexpr (std::is_floating_point_v<Number>) {
    if (!std::isfinite(value)) refuse("JSON cannot hold " + std::string{digits.data(), end});
    // Otherwise Python would read an int, and -0.0 would lose its sign.
    if (std::string_view{digits.data(), end}.find_first_of(".e") == std::string_view::npos)
      end = std::copy_n(".0", 2, end);
  }
  to.literal({digits.data(), end});
}

void check_depth(std::size_t depth) {
  if (depth > json_depth_max) refuse("is nested deeper than " + std::to_string(json_depth_max) + " levels");
}

}  // namespace

void json_writer::separate() {
  if (!json_.empty() && json_.back() != '[' && json_.back() != '{' && json_.back() != ':') json_ += ',';
}

void json_writer::literal(std::string_view json) {
  separate();
  json_ += json;
}

void json_writer::number(std::int64_t value) { write_number(*this, value); }
void json_writer::number(std::uint64_t value) { write_number(*this, value); }
void json_writer::number(double value) { write_number(*this, value); }
void json_writer::number(float value) { write_number(*this, value); }

void json_writer::text(std::string_view value) {
  if (!is_utf8(value)) refuse("is not UTF-8; use std::vector<std::byte> for binary data");
  separate();
  append_json_string(value, json_);
}

void json_writer::text(const char* value) {
  if (value == nullptr) refuse("is a null pointer");
  text(std::string_view{value});
}

void json_writer::binary(std::span<const std::byte> value) {
  literal('"' + to_base64({reinterpret_cast<const char*>(value.data()), value.size()}) + '"');
}

void json_writer::raw(std::string_view json) {
  if (const auto checked = check_json(json); !checked) refuse(checked.failure().message);
  json_scanner scanner{json};
  while (depth_ > 0 && scanner.next() != json_token::done) check_depth(depth_ + scanner.depth());
  literal(compact_json(json));
}

void json_writer::open(char bracket) {
  check_depth(++depth_);
  literal({&bracket, 1});
}

void json_writer::key(std::string_view name) {
  text(name);
  json_ += ':';
}

void json_writer::close(char bracket) {
  --depth_;
  json_ += bracket;
}

}  // namespace hive::detail
