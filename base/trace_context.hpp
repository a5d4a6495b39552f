#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace hive {

/// W3C trace context: the trace that something belongs to, and the span that it is a part of. Lower-case hexadecimal
/// digits, 32 and 16 of them.
struct trace_context {
  std::string trace_id;
  std::string span_id;
  bool is_sampled = true;  // false: the caller does not record this trace, so no spans are exported
};

/// "00-TRACE-SPAN-FLAGS", as the header traceparent has it; nothing for anything else.
std::optional<trace_context> parse_trace_parent(std::string_view text);
std::string to_trace_parent(const trace_context& context);

/// Converts a traceparent header of any W3C version to version 00. Returns an empty string for an invalid header.
std::string accept_trace_parent(std::string_view header);

inline constexpr std::size_t trace_state_bytes_max = 512;
/// The entries of a tracestate header that fit trace_state_bytes_max. Returns an empty string for an invalid header.
std::string accept_trace_state(std::string_view header);

/// The parts of a task's life that have spans of their own.
enum class span_part : std::uint8_t { task = 0, wait = 1, lease = 2, run = 3 };

/// Always the same for the same part of the same attempt (0: of the task as a whole), so that the node and the worker
/// name a span alike without a word.
std::string span_id_of(std::string_view trace_id, std::uint64_t task, std::uint32_t attempt, span_part part);
/// The parent span id that marks a trace which the node began. No such span exists, so its children are roots.
std::string root_marker_of(std::string_view trace_id);

/// A trace for what has none: from numbers that are its own.
std::string derive_trace_id(std::uint64_t first, std::uint64_t second);

}  // namespace hive
