#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace hive::core {

/// Hashes of trees, in hexadecimal.
using tree_set = std::set<std::string, std::less<>>;

/// Adds the HASH of each `"$file": "HASH"` in the text, which need not be valid JSON. Any white space and any escapes
/// are understood. So is JSON within a JSON string, such as the output of a process, which a later step may parse.
/// Takes linear time. What it finds is part of the rules: changing that needs a new rules level.
void add_mentioned_files(std::string_view text, tree_set& trees);
/// The same, and also what becomes a mention once the text is quoted as a JSON string.
void add_possible_mentions(std::string_view text, tree_set& trees);

}  // namespace hive::core
