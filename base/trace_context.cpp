#include "base/trace_context.hpp"

#include <algorithm>
#include <cstddef>

#include "base/hex_text.hpp"

namespace hive {
namespace {

constexpr std::size_t trace_digits = 32;
constexpr std::size_t span_digits = 16;
constexpr std::size_t text_bytes = 55;  // 00-trace-span-01

bool is_id(std::string_view text) {
  const bool is_hexadecimal = text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  return is_hexadecimal && text.find_first_not_of('0') != std::string_view::npos;
}

/// The finalizer of MurmurHash3.
std::uint64_t mix(std::uint64_t value) {
  value = (value ^ (value >> 33U)) * 0xff51afd7ed558ccdULL;
  value = (value ^ (value >> 33U)) * 0xc4ceb9fe1a85ec53ULL;
  return value ^ (value >> 33U);
}

}  // namespace

std::optional<trace_context> parse_trace_parent(std::string_view text) {
  const bool is_formed = text.size() == text_bytes && text.starts_with("00-") && text[35] == '-' && text[52] == '-';
  if (!is_formed) return std::nullopt;
  const std::string_view trace = text.substr(3, trace_digits);
  const std::string_view span = text.substr(36, span_digits);
  if (!is_id(trace) || !is_id(span)) return std::nullopt;
  return trace_context{std::string{trace}, std::string{span}};
}

std::string to_trace_parent(const trace_context& context) {
  return "00-" + context.trace_id + "-" + context.span_id + "-01";
}

std::string span_id_of(std::string_view trace_id, std::uint64_t task, std::uint32_t attempt_number, span_part part) {
  std::uint64_t hash = 14695981039346656037ULL;
  for (const char digit : trace_id) hash = (hash ^ static_cast<unsigned char>(digit)) * 1099511628211ULL;
  hash = mix(mix(hash ^ task) + ((std::uint64_t{attempt_number} << 8U) | static_cast<std::uint64_t>(part)));
  return to_hex(std::max<std::uint64_t>(hash, 1), span_digits);
}

std::string derive_trace_id(std::uint64_t first, std::uint64_t second) {
  const std::uint64_t low = mix(first + 0x9e3779b97f4a7c15ULL * (second + 1));
  return to_hex(std::max<std::uint64_t>(mix(second ^ low), 1), trace_digits / 2) + to_hex(low, trace_digits / 2);
}

}  // namespace hive
