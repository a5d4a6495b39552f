#include <array>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "base/ids.hpp"
#include "base/nearest_name.hpp"
#include "base/time_text.hpp"
#include "base/utf8.hpp"
#include "hive/v1/task.pb.h"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::schema {
namespace {

using json = nlohmann::ordered_json;
using google::protobuf::EnumDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

constexpr std::size_t shown_bytes_max = 64;

error refusal(std::string message, const std::string& path) {
  return {errc::invalid_argument, std::move(message), path};
}

/// "is the text 'abc'": what was found instead.
std::string found(const json& value) {
  if (value.is_object()) return "got an object";
  if (value.is_array()) return "got a list";
  if (value.is_string())
    return "got the string '" + std::string(cut_utf8(value.get_ref<const std::string&>(), shown_bytes_max)) + "'";
  return "got " + value.dump();
}

/// -1 for what is no digit.
int base64_digit(char letter) {
  if (letter >= 'A' && letter <= 'Z') return letter - 'A';
  if (letter >= 'a' && letter <= 'z') return letter - 'a' + 26;
  if (letter >= '0' && letter <= '9') return letter - '0' + 52;
  if (letter == '+' || letter == '-') return 62;
  return letter == '/' || letter == '_' ? 63 : -1;
}

/// Padding may be missing; both alphabets of RFC 4648 are read.
result<std::string> from_base64(std::string_view text, const std::string& path) {
  while (text.ends_with('=')) text.remove_suffix(1);
  std::string bytes;
  unsigned group = 0;
  unsigned bits = 0;
  for (const char letter : text) {
    const int digit = base64_digit(letter);
    if (digit < 0) return refusal("is not base64", path);
    group = (group << 6U) | static_cast<unsigned>(digit);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>((group >> bits) & 0xFFU);
  }
  if (bits >= 6) return refusal("is not base64", path);
  return bytes;
}

result<std::string> read_text(const json& value, const std::string& path) {
  if (!value.is_string()) return refusal("must be a string, " + found(value), path);
  return value.get<std::string>();
}

bool is_base64_object(const json& value) {
  return value.is_object() && value.size() == 1 && value.contains("base64") && value["base64"].is_string();
}

/// JSON content may be anything; other content is text, or bytes in base64.
result<std::string> read_bytes(const json& value, const std::optional<std::string>& content_type,
                               const std::string& path) {
  const bool has_json = content_type && is_json(*content_type);
  if (has_json) return value.dump();
  if (value.is_string()) return value.get<std::string>();
  if (is_base64_object(value)) return from_base64(value["base64"].get_ref<const std::string&>(), path);
  if (!content_type) return value.dump();
  return refusal("must be a string or {\"base64\": ...} with the content type " + *content_type + ", " + found(value),
                 path);
}

/// The number of an enum's word. "cancelled" is read as well.
result<int> read_word(const json& value, const EnumDescriptor& words, const std::string& path) {
  std::vector<std::string> names;
  for (int i = 0; i < words.value_count(); ++i) {
    const auto& one = *words.value(i);
    std::string word = enum_word(one);
    if (word == "unspecified") continue;
    if (value == word || (word == "canceled" && value == "cancelled")) return one.number();
    names.push_back(std::move(word));
  }
  std::string list;
  for (const auto& name : names) list += (list.empty() ? "" : ", ") + name;
  const std::string hint = value.is_string() ? did_you_mean(value.get_ref<const std::string&>(), names) : std::string{};
  return refusal("must be one of " + list + ", " + found(value) + hint, path);
}

template <class Number>
result<Number> read_number(const json& value, const std::string& path) {
  const auto refused = [&] {
    return refusal("must be an integer from " + std::to_string(std::numeric_limits<Number>::min()) + " to " +
                       std::to_string(std::numeric_limits<Number>::max()) + ", " + found(value),
                   path);
  };
  if (value.is_number_unsigned()) {
    const auto number = value.get<std::uint64_t>();
    if (!std::in_range<Number>(number)) return refused();
    return static_cast<Number>(number);
  }
  if (!value.is_number_integer()) return refused();
  const auto number = value.get<std::int64_t>();
  if (!std::in_range<Number>(number)) return refused();
  return static_cast<Number>(number);
}

result<std::uint64_t> read_id(const json& value, id_kind kind, const std::string& path) {
  if (value == 0) return refusal("0 is not a valid id", path);
  if (value.is_number()) return read_number<std::uint64_t>(value, path);
  const auto text = read_text(value, path);
  if (!text) return text.failure();
  if (kind == id_kind::worker) {
    const auto id = parse_worker_id(*text, path);
    return id ? result<std::uint64_t>(id->value) : id.failure();
  }
  const auto id = text->starts_with("plan-") ? parse_plan_id(*text, path) : parse_task_id(*text, path);
  return id ? result<std::uint64_t>(id->value) : id.failure();
}

/// Sets a field, or adds to it, from one value.
class field_setter {
 public:
  field_setter(Message& message, const FieldDescriptor& field) : message_(message), field_(field) {}

  result<void> set(const json& value, const std::string& path) {
    switch (field_.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return set_message(value, path);
      case FieldDescriptor::CPPTYPE_ENUM:
        return put(read_word(value, *field_.enum_type(), path), &reflection::SetEnumValue, &reflection::AddEnumValue);
      case FieldDescriptor::CPPTYPE_BOOL:
        if (!value.is_boolean()) return refusal("must be true or false, " + found(value), path);
        return put(result<bool>(value.get<bool>()), &reflection::SetBool, &reflection::AddBool);
      case FieldDescriptor::CPPTYPE_STRING:
        return put_text(field_.type() == FieldDescriptor::TYPE_BYTES
                            ? read_bytes(value, content_type_of(message_), path)
                            : read_text(value, path));
      case FieldDescriptor::CPPTYPE_UINT64:
        return put(id_kind_of(field_) == id_kind::none ? read_number<std::uint64_t>(value, path)
                                                       : read_id(value, id_kind_of(field_), path),
                   &reflection::SetUInt64, &reflection::AddUInt64);
      case FieldDescriptor::CPPTYPE_UINT32:
        return put(read_uint32(value, path), &reflection::SetUInt32, &reflection::AddUInt32);
      case FieldDescriptor::CPPTYPE_INT64:
        return put(read_int64(value, path), &reflection::SetInt64, &reflection::AddInt64);
      case FieldDescriptor::CPPTYPE_INT32:
        return put(read_number<std::int32_t>(value, path), &reflection::SetInt32, &reflection::AddInt32);
      default:
        return refusal("cannot be set", path);  // the schema has no floating point
    }
  }

 private:
  using reflection = google::protobuf::Reflection;

  template <class Value, class Argument>
  result<void> put(const result<Value>& value,
                   void (reflection::*single)(Message*, const FieldDescriptor*, Argument) const,
                   void (reflection::*listed)(Message*, const FieldDescriptor*, Argument) const) {
    if (!value) return value.failure();
    (message_.GetReflection()->*(field_.is_repeated() ? listed : single))(&message_, &field_, *value);
    return {};
  }

  result<void> put_text(result<std::string> text) {
    if (!text) return text.failure();
    if (field_.is_repeated())
      message_.GetReflection()->AddString(&message_, &field_, std::move(*text));
    else
      message_.GetReflection()->SetString(&message_, &field_, std::move(*text));
    return {};
  }

  result<void> set_message(const json& value, const std::string& path) {
    const auto* const how = message_.GetReflection();
    auto* const part =
        field_.is_repeated() ? how->AddMessage(&message_, &field_) : how->MutableMessage(&message_, &field_);
    auto read = from_json(value, *part);
    if (read) return {};
    return error_within(path, read.failure());
  }

  [[nodiscard]] result<std::uint32_t> read_uint32(const json& value, const std::string& path) const {
    const auto* const words = enum_of_number(field_);
    if (words == nullptr) return read_number<std::uint32_t>(value, path);
    const auto number = read_word(value, *words, path);
    return number ? result<std::uint32_t>(static_cast<std::uint32_t>(*number)) : number.failure();
  }

  [[nodiscard]] result<std::int64_t> read_int64(const json& value, const std::string& path) const {
    if (!is_time(field_)) return read_number<std::int64_t>(value, path);
    const auto text = read_text(value, path);
    if (!text) return text.failure();
    auto time = is_time_bound(field_) ? parse_time_bound(*text) : parse_time(*text);
    return time ? time : refusal(time.failure().message, path);
  }

  Message& message_;
  const FieldDescriptor& field_;
};

result<void> read_labels(const json& value, Message& message, const FieldDescriptor& field, const std::string& path) {
  if (!value.is_object()) return refusal("must be an object with string values, " + found(value), path);
  for (const auto& [key, text] : value.items()) {
    if (!text.is_string()) return refusal("must be a string, " + found(text), path + "." + key);
    auto& label = static_cast<v1::Label&>(*message.GetReflection()->AddMessage(&message, &field));
    label.set_key(key);
    label.set_value(text.get<std::string>());
  }
  return {};
}

result<void> read_field(const json& value, Message& message, const FieldDescriptor& field) {
  const std::string path = json_name(field);
  if (is_labels(field)) return read_labels(value, message, field, path);
  if (!field.is_repeated()) return field_setter(message, field).set(value, path);
  if (!value.is_array()) return refusal("must be a list, " + found(value), path);
  std::size_t index = 0;
  for (const auto& item : value) {
    const std::string at = path + "[" + std::to_string(index++) + "]";
    if (auto set = field_setter(message, field).set(item, at); !set) return set;
  }
  return {};
}

error unknown_field(const Message& message, const std::string& name) {
  std::vector<std::string> names;
  const auto& descriptor = *message.GetDescriptor();
  for (int i = 0; i < descriptor.field_count(); ++i) {
    if (!is_hidden(*descriptor.field(i))) names.push_back(json_name(*descriptor.field(i)));
  }
  return refusal("unknown field" + did_you_mean(name, names), std::string(cut_utf8(name, shown_bytes_max)));
}

/// Some messages say in a field of its own that another one is given: `has_progress` that `progress_ppm` is.
void note_given(const json& object, Message& message, std::string name) {
  constexpr std::string_view unit = "_ppm";
  if (name.ends_with(unit)) name.resize(name.size() - unit.size());
  const std::string flag = "has_" + name;
  const auto* const field = message.GetDescriptor()->FindFieldByName(flag);
  if (field != nullptr && !object.contains(flag)) message.GetReflection()->SetBool(&message, field, true);
}

}  // namespace

result<void> from_json(const json& object, Message& message) {
  if (!object.is_object()) return refusal("must be an object, " + found(object), {});
  std::vector<std::pair<const FieldDescriptor*, const json*>> bytes;
  for (const auto& [name, value] : object.items()) {
    const auto* const field = find_json_field(*message.GetDescriptor(), name);
    if (field == nullptr) return unknown_field(message, name);
    if (value.is_null() && field->type() != FieldDescriptor::TYPE_BYTES) continue;
    note_given(object, message, name);
    const auto* const group = field->real_containing_oneof();
    if (group != nullptr && message.GetReflection()->HasOneof(message, group))
      return refusal(
          "cannot be combined with " + json_name(*message.GetReflection()->GetOneofFieldDescriptor(message, group)),
          name);
    // How bytes are read depends on the content type, which may stand behind them.
    if (field->type() == FieldDescriptor::TYPE_BYTES) {
      bytes.emplace_back(field, &value);
      continue;
    }
    if (auto read = read_field(value, message, *field); !read) return read;
  }
  for (const auto& [field, value] : bytes) {
    if (auto read = read_field(*value, message, *field); !read) return read;
  }
  return {};
}

error error_within(const std::string& part, error failure) {
  failure.field = failure.field.empty() ? part : part + "." + failure.field;
  return failure;
}

result<json> parse_json(std::string_view text) {
  if (!is_flat_enough(text))
    return refusal("the JSON is nested deeper than " + std::to_string(json_depth_max) + " levels", {});
  try {
    return json::parse(text);
  } catch (const json::exception& problem) {  // also a number that no double holds
    // "[json.exception.parse_error.101] parse error at line 1, column 2: ..."
    const std::string what = problem.what();
    const auto begin = what.find("] ");
    return refusal("the body is not valid JSON: " + (begin == std::string::npos ? what : what.substr(begin + 2)), {});
  }
}

}  // namespace hive::schema
