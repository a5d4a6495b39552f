#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "base/base64.hpp"
#include "base/errc.hpp"
#include "base/ids.hpp"
#include "base/json_scanner.hpp"
#include "base/time_text.hpp"
#include "base/utf8.hpp"
#include "hive/v1/task.pb.h"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/json_layout.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::schema {
namespace {

using json = nlohmann::ordered_json;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

/// Without a content type the look of the bytes decides: what people publish with events is mostly an object.
bool is_nested(const std::string& bytes, const std::optional<std::string>& content_type) {
  return content_type ? is_json(*content_type) : bytes.starts_with('{') || bytes.starts_with('[');
}

json bytes_value(const std::string& bytes, const std::optional<std::string>& content_type) {
  const std::string_view text = without_byte_order_mark(bytes);
  if (is_nested(bytes, content_type) && check_json(text)) return raw_json(text);
  if (is_utf8(bytes)) return bytes;
  return {{"base64", to_base64(bytes)}};
}

json number_value(const FieldDescriptor& field, std::uint64_t value) {
  switch (id_kind_of(field)) {
    case id_kind::task:
      return to_string(task_id{value});
    case id_kind::worker:
      return to_string(worker_id{value});
    case id_kind::none:
      break;
  }
  const auto* const words = enum_of_number(field);
  const auto* const word = words == nullptr ? nullptr : words->FindValueByNumber(static_cast<int>(value));
  return word == nullptr ? json(value) : json(enum_word(*word));
}

/// Counts in the order of an enum, as an object of words.
json counts_by_state(const std::vector<std::uint64_t>& counts, const google::protobuf::EnumDescriptor& states) {
  json object = json::object();
  for (std::size_t i = 1; i < counts.size(); ++i) {
    const auto* const state = states.FindValueByNumber(static_cast<int>(i));
    if (state != nullptr) object[enum_word(*state)] = counts[i];
  }
  return object;
}

json single_value(const Message& message, const FieldDescriptor& field) {
  const auto& reflection = *message.GetReflection();
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return to_json(reflection.GetMessage(message, &field));
    case FieldDescriptor::CPPTYPE_ENUM:
      return enum_word(*reflection.GetEnum(message, &field));
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection.GetBool(message, &field);
    case FieldDescriptor::CPPTYPE_STRING: {
      std::string scratch;
      const std::string& text = reflection.GetStringReference(message, &field, &scratch);
      if (field.type() != FieldDescriptor::TYPE_BYTES) return text;
      // Output of a task is text, whatever it looks like.
      const bool is_log = message.GetDescriptor() == v1::TaskLogChunk::descriptor();
      return bytes_value(text, is_log ? "text/plain" : content_type_of(message, field));
    }
    case FieldDescriptor::CPPTYPE_UINT64:
      return number_value(field, reflection.GetUInt64(message, &field));
    case FieldDescriptor::CPPTYPE_UINT32:
      return number_value(field, reflection.GetUInt32(message, &field));
    case FieldDescriptor::CPPTYPE_INT64: {
      const std::int64_t value = reflection.GetInt64(message, &field);
      return is_time(field) ? json(format_time(value)) : json(value);
    }
    case FieldDescriptor::CPPTYPE_INT32:
      return reflection.GetInt32(message, &field);
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return reflection.GetDouble(message, &field);
    default:
      return nullptr;  // the schema has no float
  }
}

json repeated_value(const Message& message, const FieldDescriptor& field) {
  const auto& reflection = *message.GetReflection();
  const int count = reflection.FieldSize(message, &field);
  json list = json::array();
  const bool has_labels = is_labels(field);
  if (has_labels)
    list = json::object();
  else
    list.get_ref<json::array_t&>().reserve(static_cast<std::size_t>(count));
  const bool is_plain = id_kind_of(field) == id_kind::none && enum_of_number(field) == nullptr;
  std::vector<std::uint64_t> counts;
  for (int i = 0; i < count; ++i) {
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE: {
        const Message& item = reflection.GetRepeatedMessage(message, &field, i);
        if (has_labels) {
          const auto& label = static_cast<const v1::Label&>(item);
          list[label.key()] = label.value();
        } else {
          list.push_back(to_json(item));
        }
        break;
      }
      case FieldDescriptor::CPPTYPE_STRING: {
        std::string text = reflection.GetRepeatedString(message, &field, i);
        const bool is_bytes = field.type() == FieldDescriptor::TYPE_BYTES;
        list.push_back(is_bytes ? bytes_value(text, content_type_of(message, field)) : json(std::move(text)));
        break;
      }
      case FieldDescriptor::CPPTYPE_UINT64: {
        const std::uint64_t value = reflection.GetRepeatedUInt64(message, &field, i);
        counts.push_back(value);
        list.push_back(is_plain ? json(value) : number_value(field, value));
        break;
      }
      case FieldDescriptor::CPPTYPE_UINT32:
        counts.push_back(reflection.GetRepeatedUInt32(message, &field, i));
        list.push_back(counts.back());
        break;
      case FieldDescriptor::CPPTYPE_ENUM:
        list.push_back(enum_word(*reflection.GetRepeatedEnum(message, &field, i)));
        break;
      default:
        break;
    }
  }
  const auto* const states = enum_of_counts(field);
  if (states != nullptr) return counts_by_state(counts, *states);
  return list;  // not copied: it may be long
}

/// That an item is all right goes without saying.
bool is_all_right(const Message& message, const FieldDescriptor& field) {
  if (field.message_type() != v1::Status::descriptor()) return false;
  return is_ok(static_cast<const v1::Status&>(message.GetReflection()->GetMessage(message, &field)));
}

bool is_left_out(const Message& message, const Reflection& reflection, const field_layout& layout) {
  if (!layout.is_omitted_if_unset) return false;
  const FieldDescriptor& field = *layout.field;
  if (!reflection.HasField(message, &field)) return true;
  return layout.type == FieldDescriptor::TYPE_MESSAGE && is_all_right(message, field);
}

// The functions below write the frequent kinds of values straight into the text, and the others by way of a tree.

void append_message(const Message& message, std::string& text);

template <class Number>
void append_number(Number number, std::string& text) {
  std::array<char, 20> digits{};  // of the longest one
  text.append(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr);
}

/// For a string that has nothing to escape: an id, a time or an enum's word.
void append_quoted(const std::string& word, std::string& text) {
  text += '"';
  text += word;
  text += '"';
}

void append_single(const Message& message, const Reflection& reflection, const field_layout& layout,
                   std::string& text) {
  const FieldDescriptor* const field = layout.field;
  const auto type = layout.type;
  if (type == FieldDescriptor::TYPE_MESSAGE) return append_message(reflection.GetMessage(message, field), text);
  if (type == FieldDescriptor::TYPE_BOOL) {
    text += reflection.GetBool(message, field) ? "true" : "false";
    return;
  }
  if (layout.is_plain_number) {
    const bool is_long = FieldDescriptor::TypeToCppType(type) == FieldDescriptor::CPPTYPE_UINT64;
    return append_number(is_long ? reflection.GetUInt64(message, field) : reflection.GetUInt32(message, field), text);
  }
  if (layout.is_time) return append_quoted(format_time(reflection.GetInt64(message, field)), text);
  if (type == FieldDescriptor::TYPE_INT64) return append_number(reflection.GetInt64(message, field), text);
  if (type == FieldDescriptor::TYPE_INT32) return append_number(reflection.GetInt32(message, field), text);
  if (layout.id == id_kind::task) return append_quoted(to_string(task_id{reflection.GetUInt64(message, field)}), text);
  if (type == FieldDescriptor::TYPE_ENUM) return append_quoted(enum_word(*reflection.GetEnum(message, field)), text);
  if (type == FieldDescriptor::TYPE_STRING) {
    std::string scratch;
    const std::string& value = reflection.GetStringReference(message, field, &scratch);
    if (is_utf8(value)) return append_json_string(value, text);
  }
  text += json_text(single_value(message, *field));
}

void append_repeated(const Message& message, const Reflection& reflection, const field_layout& layout,
                     std::string& text) {
  const FieldDescriptor* const field = layout.field;
  const int count = reflection.FieldSize(message, field);
  if (count == 0) {
    text += layout.is_labels || enum_of_counts(*field) != nullptr ? "{}" : "[]";
    return;
  }
  const auto type = field->cpp_type();
  if (!layout.is_plain_number && (type != FieldDescriptor::CPPTYPE_MESSAGE || layout.is_labels)) {
    text += json_text(repeated_value(message, *field));
    return;
  }
  for (int i = 0; i < count; ++i) {
    text += i == 0 ? '[' : ',';
    if (type == FieldDescriptor::CPPTYPE_MESSAGE) {
      append_message(reflection.GetRepeatedMessage(message, field, i), text);
    } else if (type == FieldDescriptor::CPPTYPE_UINT64) {
      append_number(reflection.GetRepeatedUInt64(message, field, i), text);
    } else {
      append_number(reflection.GetRepeatedUInt32(message, field, i), text);
    }
  }
  text += ']';
}

void append_message(const Message& message, std::string& text) {
  const Reflection& reflection = *message.GetReflection();
  const std::size_t begin = text.size();
  for (const field_layout& layout : layout_of(*message.GetDescriptor())) {
    if (is_left_out(message, reflection, layout)) continue;
    text += layout.key_text;
    (layout.field->is_repeated() ? append_repeated : append_single)(message, reflection, layout, text);
  }
  if (text.size() == begin) text += ',';
  text[begin] = '{';  // in place of the first comma
  text += '}';
}

}  // namespace

json to_json(const Message& message) {
  json object = json::object();
  const Reflection& reflection = *message.GetReflection();
  const auto& fields = layout_of(*message.GetDescriptor());
  // An ordered object that grows copies all its members, and theirs.
  object.get_ref<json::object_t&>().reserve(fields.size());
  for (const field_layout& layout : fields) {
    if (is_left_out(message, reflection, layout)) continue;
    const FieldDescriptor& field = *layout.field;
    object[layout.name] = field.is_repeated() ? repeated_value(message, field) : single_value(message, field);
  }
  return object;
}

std::string to_json_text(const Message& message) {
  constexpr std::size_t usual_bytes = 255;
  std::string text;
  text.reserve(usual_bytes);
  append_message(message, text);
  return text;
}

}  // namespace hive::schema
