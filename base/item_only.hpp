#pragma once

#include <string_view>

/// A prefix of CachePolicy.source_hash says whether the keys of an array's items cover the step that lists them.
namespace hive {

/// `cache.item_only` is false: they do.
inline constexpr std::string_view whole_list_prefix = "list:";
/// `cache.item_only` is true: they do not, and the items do not receive that step.
inline constexpr std::string_view item_only_prefix = "item:";
/// A plan builder saw no use of `inputs` in the function. It can be wrong, so the items still receive that step.
inline constexpr std::string_view unread_inputs_prefix = "unread:";
/// What a worker reports as its source hash if such a function has read `inputs` after all.
inline constexpr std::string_view read_inputs_hash = "inputs";

constexpr std::string_view without_lister_prefix(std::string_view source_hash) {
  for (const std::string_view prefix : {whole_list_prefix, item_only_prefix, unread_inputs_prefix}) {
    if (source_hash.starts_with(prefix)) return source_hash.substr(prefix.size());
  }
  return source_hash;
}

}  // namespace hive
