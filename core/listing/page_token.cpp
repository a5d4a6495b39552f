#include "core/listing/page_token.hpp"

#include "base/fnv.hpp"
#include "base/hex_text.hpp"
#include "base/text.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t filter_hash_digits = 8;
constexpr std::size_t priority_digits = 8;
constexpr std::size_t task_digits = 16;
constexpr std::size_t time_digits = 16;
constexpr std::size_t token_digits = filter_hash_digits + priority_digits + task_digits + time_digits;

// FNV-1a over all that decides which tasks are listed and in which order; the limit may change from page to page.
std::uint32_t hash_filter(v1::ListTasksRequest request) {
  request.clear_page_token();
  request.clear_caller();
  request.clear_limit();
  request.clear_with_counts();
  request.clear_with_error_groups();
  request.clear_with_payload();
  request.clear_with_result();
  return fnv1a_32(request.SerializeAsString());
}

std::optional<std::uint64_t> read_hex(std::string_view text) {
  return is_lower_hex(text) ? std::optional{parse_leading_number(text, 16)} : std::nullopt;
}

}  // namespace

std::string encode_page_token(const v1::ListTasksRequest& request, const page_token& token) {
  std::string text;
  text += to_hex(hash_filter(request), filter_hash_digits);
  text += to_hex(token.behind.inverted_priority, priority_digits);
  text += to_hex(token.behind.task, task_digits);
  text += to_hex(static_cast<std::uint64_t>(token.began_unix_ms), time_digits);
  return text;
}

result<std::optional<page_token>> decode_page_token(const v1::ListTasksRequest& request) {
  const std::string_view token = request.page_token();
  if (token.empty()) return std::optional<page_token>{};
  const auto hash = read_hex(token.substr(0, filter_hash_digits));
  if (token.size() != token_digits || !hash || !read_hex(token)) {
    return error{errc::invalid_argument, "the page token is not valid; use next_page_token from the previous page",
                 "page_token"};
  }
  if (*hash != hash_filter(request)) {
    return error{errc::invalid_argument, "the page token belongs to a list with a different filter or order",
                 "page_token"};
  }
  page_token read;
  std::size_t at = filter_hash_digits;
  read.behind.inverted_priority = static_cast<std::uint32_t>(*read_hex(token.substr(at, priority_digits)));
  at += priority_digits;
  read.behind.task = *read_hex(token.substr(at, task_digits));
  read.began_unix_ms = static_cast<std::int64_t>(*read_hex(token.substr(at + task_digits)));
  return std::optional(read);
}

}  // namespace hive::core::views
