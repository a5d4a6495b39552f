#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include "base/json_scanner.hpp"
#include "base/result.hpp"

// Reads the JSON that message_json.hpp describes straight into messages, without a tree. Counts and sizes are checked
// on the way, so a refusal needs little more memory than the text.
namespace hive::schema {

/// Items of a list of objects, and labels of one owner.
inline constexpr std::size_t json_objects_max = 10'000;
/// Items of any other list.
inline constexpr std::size_t json_items_max = 100'000;
/// Items of all lists together.
inline constexpr std::size_t json_all_items_max = 200'000;
/// One string outside users' JSON. No node accepts a larger message.
inline constexpr std::size_t json_string_bytes_max = 9UL << 20U;

/// A list of messages that are handed over one by one instead of being kept. Each has the limits to itself.
struct streamed_list {
  const google::protobuf::FieldDescriptor* field = nullptr;
  std::size_t items_max = 0;
  /// A failure ends the reading, and is returned as it is.
  std::function<result<void>(const google::protobuf::Message&)> take;
};

struct read_options {
  /// Limits the strings and bytes of the message together; with read_json_list, those of each item.
  std::size_t bytes_max = std::numeric_limits<std::size_t>::max();
  /// Members of the outermost object that are not fields of the message. Each receives its value as valid JSON text,
  /// and stays unchanged if the member is missing or null.
  std::vector<std::pair<std::string_view, std::string_view*>> extras;
  streamed_list streamed;
};

/// Sets the fields that the object in `text` names; null is the same as leaving one out. Returns invalid_argument, with
/// the field's path, for invalid JSON, an unknown or repeated name, a wrong type, a number out of range, fields that
/// exclude each other, or an exceeded limit. The message is then partly changed.
result<void> read_json(std::string_view text, google::protobuf::Message& message, const read_options& options = {});

/// Adds the items of the list in `text` to a repeated field. Fails as read_json, with paths such as "[2].type".
result<void> read_json_list(std::string_view text, google::protobuf::Message& message,
                            const google::protobuf::FieldDescriptor& field, std::size_t items_max,
                            const read_options& options = {});

/// Prefixes the failure's field: "steps[2]" and "task.type" become "steps[2].task.type".
error error_within(const std::string& part, error failure);

}  // namespace hive::schema
