#include "base/trace_context.hpp"

#include <algorithm>
#include <cstddef>

#include "base/fnv.hpp"
#include "base/hex_text.hpp"
#include "base/text.hpp"

namespace hive {
namespace {

constexpr std::size_t trace_digits = 32;
constexpr std::size_t span_digits = 16;
constexpr std::size_t text_bytes = 55;  // 00-trace-span-01

bool is_id(std::string_view text) {
  return is_lower_hex(text) && text.find_first_not_of('0') != std::string_view::npos;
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
  // Stored values may have any flags. Only a clear lowest bit means "not sampled".
  const bool is_sampled = std::string_view{"02468ace"}.find(text.back()) == std::string_view::npos;
  return trace_context{std::string{trace}, std::string{span}, is_sampled};
}

std::string to_trace_parent(const trace_context& context) {
  return "00-" + context.trace_id + "-" + context.span_id + (context.is_sampled ? "-01" : "-00");
}

std::string accept_trace_parent(std::string_view header) {
  if (header.size() < text_bytes) return {};
  const std::string_view version = header.substr(0, 2);
  if (!is_lower_hex(version) || version == "ff" || !is_lower_hex(header.substr(text_bytes - 2, 2))) return {};
  // Later versions may append fields.
  if (header.size() > text_bytes && (version == "00" || header[text_bytes] != '-')) return {};
  std::string known = "00" + std::string{header.substr(2, text_bytes - 2)};
  return parse_trace_parent(known) ? known : std::string{};
}

std::string accept_trace_state(std::string_view header) {
  constexpr std::size_t entries_max = 32;
  std::string kept;
  for (std::size_t entries = 0; !header.empty() && entries < entries_max;) {
    std::string_view entry = header.substr(0, header.find(','));
    header.remove_prefix(std::min(header.size(), entry.size() + 1));
    entry = trim(entry, " \t");
    if (entry.empty()) continue;
    const std::size_t equals = entry.find('=');
    const bool is_printable =
        std::all_of(entry.begin(), entry.end(), [](char one) { return one >= ' ' && one <= '~'; });
    if (!is_printable || equals == 0 || equals == std::string_view::npos || equals + 1 == entry.size()) return {};
    if (!kept.empty()) kept += ',';
    if (kept.size() + entry.size() > trace_state_bytes_max) return kept.substr(0, kept.rfind(','));
    kept += entry;
    ++entries;
  }
  return kept;
}

std::string span_id_of(std::string_view trace_id, std::uint64_t task, std::uint32_t attempt_number, span_part part) {
  const std::uint64_t hash =
      mix(mix(fnv1a(trace_id) ^ task) + ((std::uint64_t{attempt_number} << 8U) | static_cast<std::uint64_t>(part)));
  return to_hex(std::max<std::uint64_t>(hash, 1), span_digits);
}

std::string root_marker_of(std::string_view trace_id) { return span_id_of(trace_id, 0, 0, span_part::task); }

std::string derive_trace_id(std::uint64_t first, std::uint64_t second) {
  const std::uint64_t low = mix(first + 0x9e3779b97f4a7c15ULL * (second + 1));
  return to_hex(std::max<std::uint64_t>(mix(second ^ low), 1), trace_digits / 2) + to_hex(low, trace_digits / 2);
}

}  // namespace hive
