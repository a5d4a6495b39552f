#include "wire/schema/json_values.hpp"

#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "base/base64.hpp"
#include "base/ids.hpp"
#include "base/json_scanner.hpp"
#include "base/nearest_name.hpp"
#include "base/normal_word.hpp"
#include "base/text.hpp"
#include "base/time_text.hpp"
#include "base/utf8.hpp"
#include "wire/schema/json_fields.hpp"

namespace hive::schema {
namespace {

using json = nlohmann::ordered_json;
using google::protobuf::EnumDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

constexpr std::size_t shown_bytes_max = 64;

error refusal(std::string message) { return {errc::invalid_argument, std::move(message), {}}; }

/// "is the text 'abc'": what was found instead.
std::string found(const json& value) {
  if (value.is_object()) return "got an object";
  if (value.is_array()) return "got a list";
  if (value.is_string())
    return "got the string '" + std::string(cut_utf8(value.get_ref<const std::string&>(), shown_bytes_max)) + "'";
  return "got " + value.dump();
}

result<std::string> read_text(const json& value) {
  if (!value.is_string()) return refusal("must be a string, " + found(value));
  return value.get<std::string>();
}

/// The string token of a `value` that is {"base64": "..."}.
std::optional<std::string_view> find_base64(std::string_view value) {
  json_scanner scanner(value);
  if (scanner.next() != json_token::begin_object || scanner.next() != json_token::key) return std::nullopt;
  if (json_string_value(scanner.token()) != "base64" || scanner.next() != json_token::string) return std::nullopt;
  const std::string_view token = scanner.token();
  return scanner.next() == json_token::end_object ? std::optional(token) : std::nullopt;
}

/// The number of an enum's word. Any case is read, and "cancelled" as well.
result<int> read_word(const json& value, const EnumDescriptor& words) {
  const std::string given = value.is_string() ? normal_word(shown_key(value.get_ref<const std::string&>())) : "";
  std::vector<std::string> names;
  for (int i = 0; i < words.value_count(); ++i) {
    const auto& one = *words.value(i);
    std::string word = enum_word(one);
    if (word == "unspecified") continue;
    if (given == word) return one.number();
    names.push_back(std::move(word));
  }
  const std::string hint = value.is_string() ? did_you_mean(given, names) : std::string{};
  return refusal("must be one of " + join(names) + ", " + found(value) + hint);
}

/// JSON Schema counts 1.0 and 1e3 as integers. From 2^53 on, a double may already have lost digits.
bool is_whole_float(const json& value) {
  if (!value.is_number_float()) return false;
  const auto number = value.get<double>();
  return std::abs(number) < 0x1p53 && std::trunc(number) == number;
}

template <class Number>
result<Number> read_number(const json& value) {
  const auto refused = [&] {
    return refusal("must be an integer from " + std::to_string(std::numeric_limits<Number>::min()) + " to " +
                   std::to_string(std::numeric_limits<Number>::max()) + ", " + found(value));
  };
  // JavaScript cannot hold every 64-bit integer in a number, and protobuf's own JSON writes them as strings.
  if (sizeof(Number) == sizeof(std::uint64_t) && value.is_string()) {
    if (const auto number = parse_number<Number>(value.get_ref<const std::string&>())) return *number;
    return refused();
  }
  if (value.is_number_unsigned()) {
    const auto number = value.get<std::uint64_t>();
    if (!std::in_range<Number>(number)) return refused();
    return static_cast<Number>(number);
  }
  if (!value.is_number_integer() && !is_whole_float(value)) return refused();
  const auto number = value.get<std::int64_t>();
  if (!std::in_range<Number>(number)) return refused();
  return static_cast<Number>(number);
}

result<std::uint64_t> read_id(const json& value, id_kind kind) {
  if (value.is_number() && value == 0) return refusal("0 is not a valid id");
  if (value.is_number()) return read_number<std::uint64_t>(value);
  const auto text = read_text(value);
  if (!text) return text.failure();
  if (kind == id_kind::worker) {
    const auto id = parse_worker_id(*text);
    return id ? result<std::uint64_t>(id->value) : id.failure();
  }
  const auto id = text->starts_with("plan-") ? parse_plan_id(*text) : parse_task_id(*text);
  return id ? result<std::uint64_t>(id->value) : id.failure();
}

/// Sets a field, or adds to it, from one value.
class field_setter {
 public:
  field_setter(Message& message, const FieldDescriptor& field) : message_(message), field_(field) {}

  result<void> set(json value) {
    switch (field_.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return wrong_type("an object", value);
      case FieldDescriptor::CPPTYPE_ENUM:
        return put(read_word(value, *field_.enum_type()), &reflection::SetEnumValue, &reflection::AddEnumValue);
      case FieldDescriptor::CPPTYPE_BOOL:
        if (!value.is_boolean()) return refusal("must be true or false, " + found(value));
        return put(result<bool>(value.get<bool>()), &reflection::SetBool, &reflection::AddBool);
      case FieldDescriptor::CPPTYPE_STRING:
        if (!value.is_string()) return wrong_type("a string", value);
        put_text(std::move(value.get_ref<std::string&>()));
        return {};
      case FieldDescriptor::CPPTYPE_UINT64:
        return put(id_kind_of(field_) == id_kind::none ? read_number<std::uint64_t>(value)
                                                       : read_id(value, id_kind_of(field_)),
                   &reflection::SetUInt64, &reflection::AddUInt64);
      case FieldDescriptor::CPPTYPE_UINT32:
        return put(read_uint32(value), &reflection::SetUInt32, &reflection::AddUInt32);
      case FieldDescriptor::CPPTYPE_INT64:
        return put(read_int64(value), &reflection::SetInt64, &reflection::AddInt64);
      case FieldDescriptor::CPPTYPE_INT32:
        return put(read_number<std::int32_t>(value), &reflection::SetInt32, &reflection::AddInt32);
      case FieldDescriptor::CPPTYPE_DOUBLE:
        if (!value.is_number()) return wrong_type("a number", value);
        return put(result<double>(value.get<double>()), &reflection::SetDouble, &reflection::AddDouble);
      default:
        return refusal("cannot be set");  // the schema has no float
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

  void put_text(std::string text) {
    if (field_.is_repeated())
      message_.GetReflection()->AddString(&message_, &field_, std::move(text));
    else
      message_.GetReflection()->SetString(&message_, &field_, std::move(text));
  }

  [[nodiscard]] result<std::uint32_t> read_uint32(const json& value) const {
    const auto* const words = enum_of_number(field_);
    if (words == nullptr) return read_number<std::uint32_t>(value);
    const auto number = read_word(value, *words);
    return number ? result<std::uint32_t>(static_cast<std::uint32_t>(*number)) : number.failure();
  }

  [[nodiscard]] result<std::int64_t> read_int64(const json& value) const {
    if (!is_time(field_)) return read_number<std::int64_t>(value);
    const auto text = read_text(value);
    if (!text) return text.failure();
    auto time = is_time_bound(field_) ? parse_time_bound(*text) : parse_time(*text);
    return time ? time : refusal(time.failure().message);
  }

  Message& message_;
  const FieldDescriptor& field_;
};

}  // namespace

error wrong_type(std::string_view wanted, const json& value) {
  return refusal("must be " + std::string(wanted) + ", " + found(value));
}

error unknown_field(const google::protobuf::Descriptor& type, std::string_view name) {
  std::vector<std::string> names;
  for (int i = 0; i < type.field_count(); ++i) {
    if (!is_hidden(*type.field(i))) names.push_back(json_name(*type.field(i)));
  }
  return refusal("unknown field" + did_you_mean(shown_key(name), names));
}

std::string shown_key(std::string_view key) { return std::string(cut_utf8(key, shown_bytes_max)); }

result<void> set_scalar(json value, Message& message, const FieldDescriptor& field) {
  return field_setter(message, field).set(std::move(value));
}

result<std::string> read_bytes(std::string_view value, const std::optional<std::string>& content_type) {
  if (content_type && is_json(*content_type)) return compact_json(value);
  if (value.starts_with('"')) return json_string_value(value);
  if (const auto token = find_base64(value)) {
    const bool has_escapes = token->find('\\') != std::string_view::npos;
    auto bytes =
        has_escapes ? from_base64(json_string_value(*token)) : from_base64(token->substr(1, token->size() - 2));
    if (!bytes) return refusal("is not base64");
    return *std::move(bytes);
  }
  if (!content_type) return compact_json(value);
  const std::string got = value.starts_with('{') ? "an object" : value.starts_with('[') ? "a list" : shown_key(value);
  return refusal(R"(must be a string or {"base64": ...} with the content type )" + *content_type + ", got " + got);
}

}  // namespace hive::schema
