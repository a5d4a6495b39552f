#include "apps/hivectl/output/yaml_text.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <new>
#include <string_view>

#include <yaml.h>

#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

using json = nlohmann::ordered_json;

/// False for a key that a YAML reader could take for a number, a boolean or null unless it is quoted.
bool is_read_as_text(std::string key) {
  constexpr std::array<std::string_view, 7> words{"true", "false", "null", "yes", "no", "on", "off"};
  std::transform(key.begin(), key.end(), key.begin(), [](unsigned char letter) { return std::tolower(letter); });
  return !key.empty() && key.front() >= 'a' && key.front() <= 'z' &&
         std::find(words.begin(), words.end(), key) == words.end();
}

/// libyaml's emitter, which has nothing to refuse in what comes from JSON: all that can fail is memory.
class yaml_writer {
 public:
  yaml_writer() {
    check(yaml_emitter_initialize(&emitter_));
    yaml_emitter_set_output(&emitter_, append, &text_);
    yaml_emitter_set_unicode(&emitter_, 1);
    yaml_emitter_set_width(&emitter_, -1);  // a text is one line
    emit(yaml_stream_start_event_initialize(&event_, YAML_UTF8_ENCODING));
    emit(yaml_document_start_event_initialize(&event_, nullptr, nullptr, nullptr, 1));
  }
  ~yaml_writer() { yaml_emitter_delete(&emitter_); }
  yaml_writer(const yaml_writer&) = delete;
  yaml_writer& operator=(const yaml_writer&) = delete;

  void add(json_token token, std::string_view written) {
    switch (token) {
      case json_token::begin_object:
        return emit(yaml_mapping_start_event_initialize(&event_, nullptr, nullptr, 1, YAML_BLOCK_MAPPING_STYLE));
      case json_token::end_object:
        return emit(yaml_mapping_end_event_initialize(&event_));
      case json_token::begin_list:
        return emit(yaml_sequence_start_event_initialize(&event_, nullptr, nullptr, 1, YAML_BLOCK_SEQUENCE_STYLE));
      case json_token::end_list:
        return emit(yaml_sequence_end_event_initialize(&event_));
      case json_token::key: {
        const std::string key = json_string_value(written);
        return add_scalar(key, is_read_as_text(key) ? YAML_ANY_SCALAR_STYLE : YAML_DOUBLE_QUOTED_SCALAR_STYLE);
      }
      case json_token::string:
        return add_scalar(json_string_value(written), YAML_DOUBLE_QUOTED_SCALAR_STYLE);
      default:
        return add_scalar(written == "null" ? "~" : written, YAML_PLAIN_SCALAR_STYLE);
    }
  }

  std::string text() && {
    emit(yaml_document_end_event_initialize(&event_, 1));
    emit(yaml_stream_end_event_initialize(&event_));
    return std::move(text_);
  }

 private:
  static void check(int is_done) {
    if (is_done == 0) throw std::bad_alloc{};
  }
  static int append(void* text, unsigned char* part, std::size_t size) {
    static_cast<std::string*>(text)->append(reinterpret_cast<const char*>(part), size);
    return 1;
  }
  /// The event that was just made, or was not.
  void emit(int is_made) {
    check(is_made);
    check(yaml_emitter_emit(&emitter_, &event_));
  }
  void add_scalar(std::string_view text, yaml_scalar_style_t style) {
    const auto* const bytes = reinterpret_cast<const yaml_char_t*>(text.data());
    emit(yaml_scalar_event_initialize(&event_, nullptr, nullptr, bytes, static_cast<int>(text.size()), 1, 1, style));
  }

  std::string text_;
  yaml_emitter_t emitter_{};
  yaml_event_t event_{};
};

}  // namespace

std::string to_yaml(const json& value) {
  yaml_writer writer;
  schema::visit_json(value, [&](json_token token, std::string_view written) { writer.add(token, written); });
  return std::move(writer).text();
}

}  // namespace hive::hivectl
