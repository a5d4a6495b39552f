#pragma once

#include <cstddef>
#include <future>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <yaml.h>

#include "plan_files/yaml/anchor_escapes.hpp"

// What libyaml makes of a text. Private to plan_files.

namespace hive::plan_files {

/// Lines are counted from 1.
inline int line_of(const yaml_mark_t& mark) { return static_cast<int>(mark.line) + 1; }

/// Throws the refusal "file:line: message".
[[noreturn]] void refuse_line(std::string_view file_name, int line, const std::string& message);

/// The events of a YAML text, one by one. Throws refusal, with file and line, for what is no YAML. A long text is
/// parsed by another thread, one batch of events ahead.
class yaml_events {
 public:
  /// Both texts must live as long as this.
  yaml_events(std::string_view text, std::string_view file_name);
  ~yaml_events();
  yaml_events(const yaml_events&) = delete;
  yaml_events& operator=(const yaml_events&) = delete;

  /// Lives until the next call. The last one is YAML_STREAM_END_EVENT.
  const yaml_event_t& next();

 private:
  struct batch {
    batch() = default;
    batch(const batch&) = delete;
    batch& operator=(const batch&) = delete;
    ~batch() { clear(); }
    void clear();

    std::vector<yaml_event_t> events;
  };

  /// Fills `ahead_`. False: there is nothing behind it, or a mistake.
  bool parse_ahead();
  void start_parser(std::string_view text);
  /// Parses one event. If libyaml may have rejected an anchor's name or a tab, parses the repaired text, once.
  bool parse(yaml_event_t& event);
  static int read_some(void* self, unsigned char* buffer, std::size_t size, std::size_t* size_read);
  [[noreturn]] void refuse_text() const;

  std::string_view text_;
  std::string_view file_name_;
  std::string_view unread_;
  yaml_parser_t parser_{};
  std::size_t parsed_events_ = 0;
  std::optional<anchor_escapes> escapes_;
  batch ahead_;
  std::future<bool> parsing_;  // while it is valid, the five above are its own
  batch current_;
  std::size_t taken_ = 0;  // of current_
};

/// A scalar's text, byte by byte as the file has it: it may be no UTF-8.
std::string text_of(const yaml_event_t& scalar);

}  // namespace hive::plan_files
