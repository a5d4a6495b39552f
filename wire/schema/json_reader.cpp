#include "wire/schema/json_reader.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include <nlohmann/json.hpp>

#include "base/text.hpp"
#include "base/utf8.hpp"
#include "hive/v1/journal.pb.h"
#include "hive/v1/task.pb.h"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/json_layout.hpp"
#include "wire/schema/json_values.hpp"

namespace hive::schema {
namespace {

using json = nlohmann::ordered_json;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

/// Messages take many times the memory of their JSON. Before more items than this are kept, a dry run that keeps
/// nothing validates the whole text.
constexpr std::size_t unchecked_items_max = 5'000;

error invalid_input(std::string message) { return {errc::invalid_argument, std::move(message), {}}; }

error too_many_items() {
  return invalid_input("the request has more than " + std::to_string(json_all_items_max) + " list items");
}

/// A function may await every entry of its journal, and their keys are small.
std::size_t items_max_of(const FieldDescriptor& list) {
  const bool has_large_items =
      list.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE && list.message_type() != v1::JournalKey::descriptor();
  return has_large_items ? json_objects_max : json_items_max;
}

/// An object or list that is open.
struct open_value {
  enum class shape : std::uint8_t { message, list, labels };

  open_value(shape is, Message& of, const FieldDescriptor* at, std::size_t most)
      : kind(is), message(&of), reflection(of.GetReflection()), field(at), items_max(most) {}

  shape kind;
  Message* message;                                   // of a list or labels: their owner
  const google::protobuf::Reflection* reflection;     // of `message`
  const FieldDescriptor* field;                       // of a message: the member that is being read, if any
  const std::vector<field_layout>* layout = nullptr;  // of a message
  const field_layout* member = nullptr;               // of a message: the layout of `field`
  std::size_t items_max;
  std::size_t items = 0;
  std::string key;         // the member that is being read
  bool is_inside = false;  // a member or item is being read
  std::vector<const FieldDescriptor*> fields_seen;
  std::set<std::string> keys_seen;  // labels and extras
  /// How bytes are read depends on the content type, which may follow them. They wait for the end of the message.
  std::vector<std::pair<const field_layout*, std::string_view>> bytes;
};

/// What one message has used of its limits.
struct read_usage {
  std::size_t items = 0;
  std::size_t bytes = 0;
};

/// The outermost value: a message, or a list for one of its fields.
struct read_target {
  Message* message;
  const FieldDescriptor* list;
  std::size_t items_max;
};

/// The value of a valid string, number or literal. It is `discarded` for a number beyond the range of a double.
json scalar_value(std::string_view token) {
  if (token.starts_with('"')) return json_string_value(token);
  if (token == "null") return nullptr;
  if (token == "true" || token == "false") return token == "true";
  if (const auto number = parse_number<std::uint64_t>(token)) return *number;
  return json::parse(token, nullptr, /*allow_exceptions=*/false);
}

/// Descends into the objects and lists that the schema describes, and leaves all other values to the scanner. Its
/// steps return whether to continue.
class message_reader {
 public:
  message_reader(std::string_view text, read_target target, const read_options& options, bool is_dry_run)
      : text_(without_byte_order_mark(text)),
        token_bytes_max_(std::min(options.bytes_max, json_string_bytes_max)),
        target_(target),
        options_(options),
        is_dry_run_(is_dry_run),
        is_checked_(is_dry_run) {}

  result<void> run() {
    constexpr std::size_t usual_depth = 6;
    open_.reserve(usual_depth);
    if (!read_value() || !read_end()) return failure_;
    return {};
  }

 private:
  bool read_value() {
    if (skip('{'))
      return end_token() && begin_item() && open_object() && read_until('}') && set_bytes() && close_value();
    if (skip('[')) return end_token() && begin_item() && open_list() && read_until(']') && close_value();
    const auto token = take_token();
    if (!token) return false;
    json value = scalar_value(*token);
    return value.is_discarded() ? fail(invalid_input("the number is out of range")) : scalar(std::move(value));
  }

  /// Reads the members of an object or the items of a list, and the closing bracket.
  bool read_until(char closing) {
    for (bool is_first = true; !skip(closing); is_first = false) {
      if (!is_first && !skip(',')) return refuse_syntax();
      if (!(closing == '}' ? read_member() : read_value())) return false;
    }
    return end_token();
  }

  /// A client in C may send the null byte that ends its string.
  bool read_end() { return peek() == '\0' ? end_token() : refuse_syntax(); }

  bool read_member() {
    if (peek() != '"') return refuse_syntax();
    const auto name = take_token();
    if (!name) return false;
    open_value& top = open_.back();
    top.key = json_string_value(*name);
    top.is_inside = true;
    if (top.kind == open_value::shape::labels)
      return note_key() && count_item() && count_bytes(top.key.size()) && read_member_value();
    const auto extra = std::find_if(options_.extras.begin(), options_.extras.end(),
                                    [&](const auto& one) { return open_.size() == 1 && one.first == top.key; });
    if (extra != options_.extras.end()) return note_key() && take_extra(*extra->second);
    top.member = find_field_layout(*top.layout, top.key);
    if (top.member == nullptr) return fail(unknown_field(*top.message->GetDescriptor(), top.key));
    top.field = top.member->field;
    if (has_seen(top.field)) return fail(invalid_input("is given more than once"));
    top.fields_seen.push_back(top.field);
    if (top.member->type != FieldDescriptor::TYPE_BYTES) return read_member_value();
    const auto value = take_value();
    if (value) top.bytes.emplace_back(top.member, *value);
    return value.has_value();
  }

  bool read_member_value() { return skip(':') ? read_value() : refuse_syntax(); }

  /// Skips white space and returns the next character, or a null byte at the end.
  char peek() {
    at_ = skip_json_space(text_, at_);
    return at_ < text_.size() ? text_[at_] : '\0';
  }

  bool skip(char wanted) {
    if (peek() != wanted) return false;
    ++at_;
    return true;
  }

  /// A string, number or literal, as it was written.
  std::optional<std::string_view> take_token() {
    const auto token = take_json(text_, at_);
    const bool is_accepted = token ? end_token() : refuse_syntax();
    return is_accepted ? std::optional(*token) : std::nullopt;
  }

  /// Refuses a long token before it is copied.
  bool end_token() { return at_ - std::exchange(token_end_, at_) <= token_bytes_max_ || fail(too_long()); }

  /// The scanner names the cause, the line and the column.
  bool refuse_syntax() {
    failure_ = invalid_input("the body " + check_json(text_).failure().message);
    return false;
  }

  bool scalar(json value) {
    if (!begin_item()) return false;
    if (open_.empty()) return refuse_type(value);
    open_value& top = open_.back();
    if (value.is_string() && !count_bytes(value.get_ref<const std::string&>().size())) return false;
    if (top.kind == open_value::shape::labels) {
      if (!value.is_string()) return refuse_type(value);
      auto& label = static_cast<v1::Label&>(*top.reflection->AddMessage(top.message, top.field));
      label.set_key(top.key);
      label.set_value(std::move(value.get_ref<std::string&>()));
      return end_item();
    }
    if (top.kind == open_value::shape::message) {
      if (value.is_null()) return end_item();
      if (top.field->is_repeated()) return refuse_type(value);
      if (!note_given()) return false;
    }
    const auto set = set_scalar(std::move(value), *top.message, *top.field);
    return set ? end_item() : fail(set.failure());
  }

  bool open_object() {
    if (open_.empty()) return target_.list == nullptr ? open_message(*target_.message) : refuse_type(json::object());
    Message& owner = *open_.back().message;
    const auto& reflection = *open_.back().reflection;
    const FieldDescriptor* const field = open_.back().field;
    const auto kind = open_.back().kind;
    if (kind == open_value::shape::labels || field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE)
      return refuse_type(json::object());
    if (kind == open_value::shape::list) return open_message(*reflection.AddMessage(&owner, field));
    if (!note_given()) return false;
    if (!field->is_repeated()) return open_message(*reflection.MutableMessage(&owner, field));
    if (!is_labels(*field)) return refuse_type(json::object());
    open_.emplace_back(open_value::shape::labels, owner, field, json_objects_max);
    return true;
  }

  bool open_message(Message& message) {
    if (open_.size() >= json_depth_max) return fail(invalid_input("is nested too deeply"));
    open_value& opened = open_.emplace_back(open_value::shape::message, message, nullptr, 0);
    opened.layout = &layout_of(*message.GetDescriptor());
    opened.fields_seen.reserve(opened.layout->size());
    return true;
  }

  bool open_list() {
    if (open_.empty()) {
      if (target_.list == nullptr) return refuse_type(json::array());
      open_.emplace_back(open_value::shape::list, *target_.message, target_.list, target_.items_max);
      return true;
    }
    const FieldDescriptor* const field = open_.back().field;
    if (open_.back().kind != open_value::shape::message || !field->is_repeated() || is_labels(*field))
      return refuse_type(json::array());
    if (!note_given()) return false;
    std::size_t most = items_max_of(*field);
    // The same field can occur again further in, as the steps of a sub-plan do. Those lists are kept.
    const auto is_list = [](const open_value& value) { return value.kind == open_value::shape::list; };
    if (field == options_.streamed.field && std::none_of(open_.begin(), open_.end(), is_list)) {
      streamed_depth_ = open_.size();
      most = options_.streamed.items_max;
      outside_stream_ = usage_;
    }
    Message& owner = *open_.back().message;
    open_.emplace_back(open_value::shape::list, owner, field, most);
    return true;
  }

  bool close_value() {
    if (is_streamed(open_.back())) usage_ = *std::exchange(outside_stream_, std::nullopt);
    open_.pop_back();
    return end_item();
  }

  /// Before any value.
  bool begin_item() {
    if (open_.empty() || open_.back().kind != open_value::shape::list) return true;
    open_.back().is_inside = true;
    if (is_streamed(open_.back())) usage_ = {};
    if (open_.size() == 1) usage_.bytes = 0;
    return count_item();
  }

  /// After any value.
  bool end_item() {
    if (open_.empty()) return true;
    open_value& top = open_.back();
    top.is_inside = false;
    if (top.kind == open_value::shape::message) return true;
    const auto& reflection = *top.reflection;
    if (is_streamed(top) && !is_dry_run_) {
      const auto taken = options_.streamed.take(reflection.GetRepeatedMessage(*top.message, top.field, 0));
      if (!taken) {
        failure_ = taken.failure();
        return false;
      }
    }
    if (is_streamed(top) || is_dry_run_) reflection.RemoveLast(top.message, top.field);
    return true;
  }

  bool count_item() {
    open_value& top = open_.back();
    if (++top.items > top.items_max) {
      top.is_inside = false;
      return fail(invalid_input("can have at most " + std::to_string(top.items_max) + " items"));
    }
    if (++usage_.items > json_all_items_max) return fail(too_many_items());
    if (usage_.items <= unchecked_items_max || std::exchange(is_checked_, true)) return true;
    const std::unique_ptr<Message> scratch(target_.message->New());
    const auto checked = message_reader(text_, {scratch.get(), target_.list, target_.items_max}, options_, true).run();
    if (!checked) failure_ = checked.failure();
    return checked.has_value();
  }

  bool count_bytes(std::size_t bytes) {
    // The list of a streamed item may be sent in several messages.
    const bool is_exempt = outside_stream_ && open_.back().kind == open_value::shape::list;
    if (!is_exempt) usage_.bytes += bytes;
    if (usage_.bytes <= options_.bytes_max) return true;
    return fail(
        invalid_input("is too large: a message holds at most " + std::to_string(options_.bytes_max) + " bytes"));
  }

  /// The text of the current member's value. Users' JSON stays text, so that its numbers keep their digits.
  std::optional<std::string_view> take_value() {
    const auto value = skip(':') ? take_json(text_, at_)
                                 : invalid_input("is not valid JSON: expected ':' at " + line_and_column(text_, at_));
    token_end_ = at_;
    if (!value) {
      fail(value.failure());
      return std::nullopt;
    }
    open_.back().is_inside = false;
    return *value;
  }

  bool take_extra(std::string_view& into) {
    const auto value = take_value();
    if (value && *value != "null") into = *value;
    return value.has_value();
  }

  bool set_bytes() {
    open_value& top = open_.back();
    for (const auto& [member, value] : top.bytes) {
      top.member = member;
      top.field = member->field;
      top.key = member->name;
      top.is_inside = true;
      if (!(top.field->is_repeated() ? add_values(value) : set_value(value))) return false;
    }
    return true;
  }

  bool set_value(std::string_view text) {
    const open_value& top = open_.back();
    if (text == "null" && top.key == "error_fields") return true;  // unlike a user's value, it is never null
    auto bytes = read_bytes(text, content_type_of(*top.message, *top.field));
    if (!bytes) return fail(bytes.failure());
    if (!count_bytes(bytes->size()) || !note_given()) return false;
    top.reflection->SetString(top.message, top.field, std::move(*bytes));
    return true;
  }

  /// A repeated bytes field is a list of users' JSON values. `text` is valid JSON.
  bool add_values(std::string_view text) {
    const open_value& top = open_.back();
    if (text == "null") return true;
    if (!text.starts_with('[')) return fail(invalid_input("must be a list"));
    for (std::size_t at = skip_json_space(text, 1); at < text.size() && text[at] != ']';) {
      const auto value = take_json(text, at);
      if (!value) return fail(value.failure());
      if (++usage_.items > json_all_items_max) return fail(too_many_items());
      std::string stored = compact_json(*value);
      if (!count_bytes(stored.size())) return false;
      if (!is_dry_run_) top.reflection->AddString(top.message, top.field, std::move(stored));
      at = skip_json_space(text, at) + 1;  // behind the comma or the closing bracket
    }
    return true;
  }

  bool note_key() {
    return open_.back().keys_seen.insert(open_.back().key).second || fail(invalid_input("is given more than once"));
  }

  /// Call before the current member of a message is set. Some messages say in a field of its own that another one is
  /// given: `has_progress` that `progress_ppm` is.
  bool note_given() {
    Message& message = *open_.back().message;
    const auto& reflection = *open_.back().reflection;
    const auto* const group = open_.back().field->real_containing_oneof();
    if (group != nullptr && reflection.HasOneof(message, group))
      return fail(
          invalid_input("cannot be combined with " + json_name(*reflection.GetOneofFieldDescriptor(message, group))));
    const auto* const flag = open_.back().member->given_flag;
    if (flag != nullptr && !has_seen(flag)) reflection.SetBool(&message, flag, true);
    return true;
  }

  [[nodiscard]] bool has_seen(const FieldDescriptor* field) const {
    const auto& seen = open_.back().fields_seen;
    return std::find(seen.begin(), seen.end(), field) != seen.end();
  }

  [[nodiscard]] bool is_streamed(const open_value& value) const {
    return outside_stream_ && &value == &open_[streamed_depth_];
  }

  /// `value` cannot stand in the current place.
  bool refuse_type(const json& value) {
    if (open_.empty()) return fail(wrong_type(target_.list == nullptr ? "an object" : "a list", value));
    const open_value& top = open_.back();
    if (top.kind == open_value::shape::labels) return fail(wrong_type("a string", value));
    if (top.kind == open_value::shape::message && top.field->is_repeated())
      return fail(wrong_type(is_labels(*top.field) ? "an object with string values" : "a list", value));
    return fail(set_scalar(value, *top.message, *top.field).failure());
  }

  [[nodiscard]] error too_long() const {
    return invalid_input("has a string, number or white space longer than " + std::to_string(token_bytes_max_) +
                         " bytes");
  }

  /// Records the failure with the path of the current place.
  bool fail(error failure) {
    failure_ = std::move(failure);
    failure_.field.clear();
    for (const open_value& one : open_) {
      if (!one.is_inside) break;
      if (one.kind == open_value::shape::list) {
        failure_.field += "[" + std::to_string(one.items - 1) + "]";
      } else {
        failure_.field += (failure_.field.empty() ? "" : ".") + shown_key(one.key);
      }
    }
    return false;
  }

  std::string_view text_;
  std::size_t token_bytes_max_;
  std::size_t at_ = 0;
  std::size_t token_end_ = 0;  // of the last token
  read_target target_;
  const read_options& options_;
  bool is_dry_run_;
  bool is_checked_;  // a dry run has been made, or this is one
  std::vector<open_value> open_;
  read_usage usage_;
  std::optional<read_usage> outside_stream_;  // set while the streamed list is read
  std::size_t streamed_depth_ = 0;            // its place in open_
  error failure_;
};

}  // namespace

result<void> read_json(std::string_view text, Message& message, const read_options& options) {
  return message_reader(text, {&message, nullptr, 0}, options, false).run();
}

result<void> read_json_list(std::string_view text, Message& message, const FieldDescriptor& field,
                            std::size_t items_max, const read_options& options) {
  return message_reader(text, {&message, &field, items_max}, options, false).run();
}

error error_within(const std::string& part, error failure) {
  const bool needs_dot = !failure.field.empty() && !failure.field.starts_with('[');
  failure.field = part + (needs_dot ? "." : "") + failure.field;
  return failure;
}

}  // namespace hive::schema
