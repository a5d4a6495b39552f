#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/atom.hpp>
#include <caf/error.hpp>
#include <caf/make_message.hpp>

#include "client/declarations.hpp"
#include "client/handle.hpp"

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

inline caf::error with_retry_delay(caf::error why, std::int64_t delay_ms) {
  if (why.category() == retry_category && why.context().match_elements<caf::error, std::int64_t>())
    return {1, retry_category, caf::make_message(why.context().get_as<caf::error>(0), delay_ms)};
  return {1, retry_category, caf::make_message(std::move(why), delay_ms)};
}
}  // namespace detail

/// A worker actor answers with this to fail its task for good. The requester gets `why`. Other errors are retried.
inline caf::error without_retry(caf::error why) { return detail::with_retry_delay(std::move(why), -1); }

/// A worker actor answers with this to choose the delay before the next attempt. Around without_retry(), or inside it,
/// the outer one counts.
inline caf::error retry_after(caf::error why, duration delay) {
  return detail::with_retry_delay(std::move(why), delay.count() < 0 ? 0 : delay.count());
}

namespace detail {

/// An actor's error as a task's failure. Its error type has the category, the code and any field, as in
/// "caf:hive:not_found:item" or "caf:shop:3". Its message is only for people.
failure failure_of_actor(const caf::actor_system& system, const caf::error& why);

/// The requester's error for a task that has ended without a result.
caf::error error_of_task(const ending& ended);

}  // namespace detail
}  // namespace hive
