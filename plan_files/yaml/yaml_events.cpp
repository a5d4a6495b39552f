#include "plan_files/yaml/yaml_events.hpp"

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <new>

#include "base/text_file.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {
namespace {

// libyaml refuses text that is no UTF-8 without a line, and takes some letters for the end of one. So it never sees a
// byte beyond ASCII, but in its place a character of the last private ones, U+10FF80 to U+10FFFF.
constexpr std::string_view mask = "\xF4\x8F";
constexpr std::size_t masked_bytes = 4;
constexpr std::size_t batch_events = 4'096;
constexpr std::string_view bad_anchor_name = "did not find expected alphabetic or numeric character";

bool is_beyond_ascii(char letter) { return static_cast<std::uint8_t>(letter) >= 0x80; }

std::string_view line_at(std::string_view text, int line) {
  for (; line > 1; --line) {
    const std::size_t end = text.find('\n');
    if (end == std::string_view::npos) return {};
    text.remove_prefix(end + 1);
  }
  return text.substr(0, text.find('\n'));
}

bool is_indented_by_tab(std::string_view line) {
  return line.substr(0, line.find_first_not_of(" \t")).find('\t') != std::string_view::npos;
}

/// libyaml's words, and what a person has to do where they do not say it.
struct explanation {
  std::string_view problem;
  std::string_view context;  // "": any
  const char* text;
  bool is_at_context = false;  // the mistake stands where the context begins
};

constexpr explanation explanations[] = {
    {"mapping values are not allowed in this context", "",
     "unquoted text contains ': '; put it in quotes, or use a '|' block"},
    {"did not find expected ',' or ']'", "", "a '[' before this point is not closed"},
    {"did not find expected ',' or '}'", "",
     "a '{' before this point is not closed; inside { }, text with ${{ }} needs quotes"},
    {"did not find expected key", "", "does not line up with the lines above; check the indentation"},
    {"did not find expected '-' indicator", "", "does not line up with the lines above; check the indentation"},
    {"did not find expected <document start>", "", "unexpected text after the plan; is there an extra ','?"},
    {"could not find expected ':'", "while scanning a simple key", "a key must be followed by ': '", true},
    {"found unexpected end of stream", "while scanning a quoted scalar", "a quote that opens here is not closed", true},
    {"did not find expected node content", "while parsing a flow node",
     "a value is missing here, or an earlier '[' or '{' is not closed"},
    {"did not find expected node content", "", "a value is missing here"},
    {bad_anchor_name, "",
     "an anchor name after '&' or '*' may contain only letters, digits, '.', '-' and '_'; quote text that starts "
     "with '&' or '*'"},
    {"did not find expected whitespace or line break", "while scanning a tag",
     "the value begins with '!', which YAML reads as a tag; quote it"},
    {"found character that cannot start any token", "", "a value cannot start with this character: put it in quotes"},
    {"did not find expected comment or line break", "while scanning a block scalar",
     "the text after '|' or '>' must start on the next line"},
};

}  // namespace

void refuse_line(std::string_view file_name, int line, const std::string& message) {
  throw refusal{{errc::invalid_argument, std::string{file_name} + ":" + std::to_string(line) + ": " + message, {}}};
}

yaml_events::yaml_events(std::string_view text, std::string_view file_name) : text_(text), file_name_(file_name) {
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) {
    refuse_line(file_name, 1, "is UTF-16 text; save it as UTF-8");
  }
  start_parser(text);
  parsing_ = std::async(std::launch::deferred, &yaml_events::parse_ahead, this);
}

void yaml_events::start_parser(std::string_view text) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  unread_ = text.substr(text.starts_with(byte_order_mark) ? byte_order_mark.size() : 0);
  if (yaml_parser_initialize(&parser_) == 0) throw std::bad_alloc{};
  yaml_parser_set_input(&parser_, read_some, this);
}

bool yaml_events::parse(yaml_event_t& event) {
  if (yaml_parser_parse(&parser_, &event) == 0) {
    if (escapes_ || parser_.problem == nullptr) return false;
    if (parser_.problem != bad_anchor_name && text_.find('\t') == std::string_view::npos) return false;
    yaml_parser_delete(&parser_);
    start_parser(escapes_.emplace(text_).text());
    for (std::size_t i = 0; i <= parsed_events_; ++i) {
      yaml_event_delete(&event);
      if (yaml_parser_parse(&parser_, &event) == 0) return false;
    }
  }
  if (escapes_) escapes_->restore(event);
  ++parsed_events_;
  return true;
}

yaml_events::~yaml_events() {
  parsing_ = {};  // waits for its thread
  yaml_parser_delete(&parser_);
}

void yaml_events::batch::clear() {
  for (yaml_event_t& event : events) yaml_event_delete(&event);
  events.clear();
}

bool yaml_events::parse_ahead() {
  ahead_.clear();
  while (ahead_.events.size() < batch_events) {
    if (!parse(ahead_.events.emplace_back())) {
      ahead_.events.pop_back();
      return false;
    }
    if (ahead_.events.back().type == YAML_STREAM_END_EVENT) return false;
  }
  return true;
}

const yaml_event_t& yaml_events::next() {
  while (taken_ == current_.events.size()) {
    if (!parsing_.valid()) refuse_text();
    const bool has_more = parsing_.get();
    current_.events.swap(ahead_.events);
    taken_ = 0;
    // Without a policy it is deferred where the system allows no further thread.
    if (has_more) parsing_ = std::async(&yaml_events::parse_ahead, this);
  }
  return current_.events[taken_++];
}

int yaml_events::read_some(void* self, unsigned char* buffer, std::size_t size, std::size_t* size_read) {
  std::string_view& unread = static_cast<yaml_events*>(self)->unread_;
  unsigned char* next = buffer;
  const unsigned char* const last = buffer + size - masked_bytes;
  std::size_t taken = 0;
  for (; taken < unread.size() && next <= last; ++taken) {
    const auto byte = static_cast<std::uint8_t>(unread[taken]);
    if (byte < 0x80) {
      *next++ = byte;
      continue;
    }
    next = std::copy(mask.begin(), mask.end(), next);
    *next++ = static_cast<unsigned char>(0xBCU | (byte >> 6U));
    *next++ = static_cast<unsigned char>(0x80U | (byte & 0x3FU));
  }
  unread.remove_prefix(taken);
  *size_read = static_cast<std::size_t>(next - buffer);
  return 1;
}

void yaml_events::refuse_text() const {
  if (parser_.error == YAML_MEMORY_ERROR) throw std::bad_alloc{};
  if (parser_.error == YAML_READER_ERROR) {  // a control character
    const auto found = std::find_if(text_.begin(), text_.end(), [](char letter) {
      const bool is_space = letter == '\t' || letter == '\n' || letter == '\r';
      return !is_beyond_ascii(letter) && !is_space && (letter < 0x20 || letter == 0x7F);
    });
    char escape[8];
    std::snprintf(escape, sizeof escape, "\\x%02X", static_cast<unsigned>(parser_.problem_value));
    refuse_line(
        file_name_, 1 + static_cast<int>(std::count(text_.begin(), found, '\n')),
        std::string{"has the control character "} + escape + "; write it in double quotes as \"" + escape + "\"");
  }
  const int line = line_of(parser_.problem_mark);
  if (is_indented_by_tab(line_at(text_, line)))
    refuse_line(file_name_, line, "is indented with a tab; YAML needs spaces");
  const std::string hint = describe_pasted_text(text_, static_cast<std::size_t>(line));
  if (!hint.empty()) refuse_line(file_name_, line, "is not valid YAML" + hint);
  const std::string_view problem = parser_.problem;
  const std::string_view context = parser_.context == nullptr ? "" : parser_.context;
  for (const explanation& known : explanations) {
    if (known.problem != problem || (!known.context.empty() && known.context != context)) continue;
    refuse_line(file_name_, known.is_at_context ? line_of(parser_.context_mark) : line, known.text);
  }
  refuse_line(file_name_, line, std::string{context} + (context.empty() ? "" : ": ") + std::string{problem});
}

std::string text_of(const yaml_event_t& scalar) {
  std::string text{reinterpret_cast<const char*>(scalar.data.scalar.value), scalar.data.scalar.length};
  auto end = std::find_if(text.begin(), text.end(), is_beyond_ascii);
  for (auto from = end; from != text.end();) {
    const std::string_view rest{from, text.end()};
    const bool is_masked = rest.starts_with(mask) && static_cast<std::uint8_t>(rest[2]) >= 0xBE;
    if (!is_masked) {
      *end++ = *from++;
      continue;
    }
    *end++ = static_cast<char>((std::uint32_t{static_cast<std::uint8_t>(rest[2])} << 6U) |
                               (static_cast<std::uint8_t>(rest[3]) & 0x3FU));
    from += masked_bytes;
  }
  text.erase(end, text.end());
  return text;
}

}  // namespace hive::plan_files
