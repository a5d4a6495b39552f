#pragma once

#include <cstdint>
#include <string>

#include "hive/v1/plan.pb.h"

/// The safe defaults for the fields that a request leaves out. They are applied where a request becomes a command, and
/// never in a rule, so the log states them.
///
/// An explicit false in an optional field is cleared, because a member of release 1.4.0 would not store those bytes.
namespace hive::core {

/// About four minutes with the default backoff.
inline constexpr std::uint32_t fallback_attempts_default = 10;

/// `fallback_attempts` is for a task that is not a command, if neither it nor its queue sets a number. 0 leaves that to
/// the node's `retry_attempts`.
void apply_request_defaults(v1::TaskSpec& task, std::uint32_t fallback_attempts);

/// The part of those defaults that applies to the parent task of a plan.
void apply_unique_defaults(v1::TaskSpec& task);

/// What a task gets in addition if a signal to `unique_key` starts it.
void apply_start_defaults(v1::TaskSpec& start, const std::string& unique_key);

/// Covers the steps and sub-plans of the document too, and gives it the plan flags. A second call changes
/// nothing.
void apply_request_defaults(v1::PlanDocument& document, std::uint32_t fallback_attempts);

/// For a step that is kept apart from its document. Call it before `head` gets its own defaults.
void apply_request_defaults(v1::PlanStepSpec& step, const v1::PlanDocument& head, std::uint32_t fallback_attempts);

}  // namespace hive::core
