#pragma once

#include <cstdint>

namespace hive::core {

// All nodes of a cluster apply the same log, so a command must do the same to the tables of each. What it does has a
// level, which stands in the tables; a program knows several, and applies the one that stands there. The next one is
// raised by a command (RaiseRules) once all members know it: until then old and new programs work together.
//
//   5  the first that can be raised
//   6  what a task logs is merged into rows of some kilobytes
//   7  plans whose steps have rules: conditions, triggers, templates, waits, exit rules
//   8  arrays: tasks and steps with items; targets, approvers and secrets of plans
//   9  arrays as they are today: what a plan has that stops, and items that each ask for workers of their own. New ones
//      are refused until it applies.
//  10  limits, queues and schedules
//  11  tasks keep their past attempts; bulk changes of an error group; webhooks
//  12  a purge by a command takes the timer with it; more events go in a tick, and at once beyond a lower limit
//  13  a digest of what commands write, by which members compare their states
//  14  a plan's finally_timeout, description and labels; the message of a step that ends its plan
//  15  expressions in what places a step and in allow_failure; retry.max_time; waits of items, for a cron line, with an
//      early answer; a rule that breaks makes an event, and its timer is kept
//  16  a retry of a plan also sets back what needs a step that is canceled in the middle of it
//  17  the assignments of an offer, and those of an entry, are bounded in bytes
//  18  data in env are not taken for secrets; items and answers keep whole doubles; retry.when is asked after a run
//      timeout; an array ends with its last counts, and allow_failure does not cover its canceled items
//  19  large payloads stand apart from their specs
//
// No release has ended at 7 or 8: what applies from them on has changed since.
//
// To change a rule: add a level here, raise rules_level_max, and ask on.level() in the rule.
// tests/core/machine/rules_level_test.cpp notices whoever forgets.

inline constexpr std::uint32_t rules_level_min = 5;
inline constexpr std::uint32_t log_rows_level = 6;
inline constexpr std::uint32_t step_rules_level = 7;
inline constexpr std::uint32_t first_arrays_level = 8;
inline constexpr std::uint32_t arrays_level = 9;
inline constexpr std::uint32_t scheduling_level = 10;
inline constexpr std::uint32_t history_level = 11;
inline constexpr std::uint32_t purge_level = 12;
inline constexpr std::uint32_t digest_level = 13;
inline constexpr std::uint32_t plan_head_level = 14;
inline constexpr std::uint32_t placement_level = 15;
inline constexpr std::uint32_t failed_rule_level = 15;
inline constexpr std::uint32_t whole_retry_level = 16;
inline constexpr std::uint32_t assignment_bytes_level = 17;
inline constexpr std::uint32_t own_secrets_level = 18;
inline constexpr std::uint32_t whole_doubles_level = 18;
inline constexpr std::uint32_t timeout_retry_level = 18;
inline constexpr std::uint32_t array_end_level = 18;
inline constexpr std::uint32_t payload_table_level = 19;
/// Defined in a file of its own, so that a test can link a program that knows one more.
extern const std::uint32_t rules_level_max;

}  // namespace hive::core
