#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/call_id.hpp"

/// The idempotency keys that the HTTP API derives from a call id, for tasks and plans that are posted without a key.
/// The rules read them, so a change of their form needs a new rules level.
namespace hive {

inline constexpr std::string_view call_key_prefix = "call/";

/// A place in the batch of a call. A plan, or a single task, is item 0.
struct call_item {
  std::string_view call_id;
  std::uint32_t index = 0;
};

inline std::string call_key(std::string_view call_id, int index) {
  return std::string{call_key_prefix}.append(call_id) + "/" + std::to_string(index);
}

/// Reads "ID/INDEX", which is also the id of a later part of a batch. Anything else is item 0 of a call with that id.
inline call_item read_call_item(std::string_view text) {
  call_item item{text.substr(0, text.find('/'))};
  if (item.call_id.size() == text.size()) return item;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data() + item.call_id.size() + 1, end, item.index);
  return read.ec == std::errc{} && read.ptr == end ? item : call_item{text};
}

/// Nothing for a key that call_key() cannot have made.
inline std::optional<call_item> read_call_key(std::string_view key) {
  if (!key.starts_with(call_key_prefix)) return std::nullopt;
  key.remove_prefix(call_key_prefix.size());
  const call_item item = read_call_item(key);
  const bool is_id = item.call_id.size() >= call_id_bytes_min && item.call_id.size() <= call_id_bytes_max;
  return is_id && item.call_id != key ? std::optional{item} : std::nullopt;
}

/// The id of the CallRecord that says that items of this call have been purged.
inline std::string purged_call_id(std::string_view call_id) { return std::string{call_id} + "/purged"; }

}  // namespace hive
