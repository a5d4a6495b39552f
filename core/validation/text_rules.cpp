#include "core/validation/text_rules.hpp"

#include <algorithm>

#include "base/utf8.hpp"

namespace hive::core {
namespace {

constexpr std::size_t quoted_bytes_max = 128;

}  // namespace

error invalid_field(std::string path, std::string message) {
  return {errc::invalid_argument, std::move(message), std::move(path)};
}

error invalid(const std::string& path, const std::string& message) {
  const std::string field = path.substr(path.rfind('.') + 1);
  return invalid_field(path, field + ": " + message);
}

error without_own_name(error why) {
  const std::string own = why.field.substr(why.field.rfind('.') + 1) + ": ";
  if (why.message.starts_with(own)) why.message.erase(0, own.size());
  return why;
}

error within(const std::string& place, error why) {
  why.field.insert(0, place);
  return why;
}

error out_of_range(const std::string& path, std::int64_t value, std::int64_t least, std::int64_t most) {
  return invalid(path,
                 "is " + std::to_string(value) + "; must be " + std::to_string(least) + " to " + std::to_string(most));
}

std::string index_path(std::int64_t index) { return "[" + std::to_string(index) + "]"; }

std::string in_quotes(std::string_view text) {
  if (text.size() <= quoted_bytes_max) return '"' + std::string{text} + '"';
  return '"' + std::string{cut_utf8(text, quoted_bytes_max)} + "...\"";
}

result<void> check_text(std::string_view text, std::uint64_t bytes_max, const field_path& path) {
  if (text.size() > bytes_max) {
    return invalid(path, "is " + std::to_string(text.size()) + " bytes long; at most " + std::to_string(bytes_max));
  }
  if (!is_utf8(text)) return invalid(path, "is not valid UTF-8");
  return {};
}

result<void> check_name(std::string_view text, std::uint64_t bytes_max, const field_path& path) {
  if (text.empty()) return invalid(path, "must not be empty");
  if (auto checked = check_text(text, bytes_max, path); !checked) return checked;
  const bool has_control = std::any_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte < 0x20 || byte == 0x7F;
  });
  if (has_control) return invalid(path, "must not contain control characters");
  return {};
}

result<void> check_duration(std::int64_t duration_ms, const field_path& path) {
  if (duration_ms < 0 || duration_ms > duration_ms_max) return out_of_range(path, duration_ms, 0, duration_ms_max);
  return {};
}

}  // namespace hive::core
