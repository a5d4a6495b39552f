#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/atom.hpp>
#include <caf/error.hpp>
#include <caf/make_message.hpp>

#include "client/declarations.hpp"

/// hive's errors as caf::error, and the reverse. Include <hive/caf.hpp> instead.
namespace hive {

/// The failure as a CAF error of the category "hive", with its code, message and field.
caf::error make_error(const error& failure);  // NOLINT(readability-redundant-declaration): wire/ is private

/// The same from its parts. It also lets you compare: `why == hive::errc::not_found`.
inline caf::error make_error(errc code, std::string message = {}, std::string field = {}) {
  return make_error(error{code, std::move(message), std::move(field)});
}

/// The code, message and field of an error. CAF's request_timeout becomes deadline_exceeded, and a receiver that has
/// ended becomes unavailable. The program's own categories become internal.
error to_error(const caf::error& failure);  // NOLINT(readability-redundant-declaration)

namespace detail {
/// Errors of this category hold a worker's real error, and the milliseconds until the retry; -1 for no retry.
inline constexpr caf::atom_value retry_category = caf::atom("hive_retry");
}  // namespace detail

/// A worker actor answers with this to fail its task for good. The requester gets `why`. Other errors are retried.
inline caf::error without_retry(caf::error why) {
  return {1, detail::retry_category, caf::make_message(std::move(why), std::int64_t{-1})};
}

/// A worker actor answers with this to choose the delay before the next attempt.
inline caf::error retry_after(caf::error why, duration delay) {
  const std::int64_t delay_ms = delay.count() < 0 ? 0 : delay.count();
  return {1, detail::retry_category, caf::make_message(std::move(why), delay_ms)};
}

namespace detail {

/// An actor's error as a task's error message, which people and other SDKs read too, and from which
/// error_of_task() restores it: "not_found: no such item (field: item)", or "shop#3: TEXT" for another category.
inline std::string task_message(const caf::actor_system& system, const caf::error& why) {
  if (why.category() == caf::atom("hive")) return to_string(to_error(why));
  const bool is_text = why.context().match_elements<std::string>();
  return to_string(why.category()) + "#" + std::to_string(why.code()) + ": " +
         (is_text ? why.context().get_as<std::string>(0) : system.render(why));
}

/// The requester's error for a task that has ended without a result. `message` is what its worker has reported.
inline caf::error error_of_task(const failure& ended, std::string_view message) {
  if (ended.state() != final_state::failed) {
    return make_error(errc::failed_precondition, ended.what(),
                      ended.state() == final_state::canceled ? "task.canceled" : "task.skipped");
  }
  const std::size_t colon = message.find(": ");
  const std::string_view head = colon == std::string_view::npos ? std::string_view{} : message.substr(0, colon);
  const std::string text{head.empty() ? message : message.substr(colon + 2)};

  for (auto code = errc::invalid_argument; code <= errc::internal; code = errc(static_cast<int>(code) + 1)) {
    if (head != to_string(code)) continue;
    constexpr std::string_view before_field = " (field: ";
    const std::size_t at = text.ends_with(')') ? text.rfind(before_field) : std::string::npos;
    if (at == std::string::npos) return make_error(code, text);
    const std::size_t field = at + before_field.size();
    return make_error(code, text.substr(0, at), text.substr(field, text.size() - 1 - field));
  }
  constexpr std::size_t category_chars_max = 10;
  if (const std::size_t mark = head.find('#'); mark <= category_chars_max) {
    std::uint8_t code = 0;
    const char* const end = head.data() + head.size();
    if (std::from_chars(head.data() + mark + 1, end, code).ptr == end && code != 0)
      return {code, caf::atom_from_string({head.data(), mark}), caf::make_message(text)};
  }
  return make_error(errc::failed_precondition, ended.what(), "task.failed");
}

}  // namespace detail
}  // namespace hive
