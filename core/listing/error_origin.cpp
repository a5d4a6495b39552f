#include "core/listing/error_origin.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace hive::core::views {
namespace {

/// The SDKs cut the middle out of a long traceback, at a place that depends on the message. So only its ends count.
constexpr std::ptrdiff_t frames_at_each_end = 8;

std::string_view take_trace_line(std::string_view& rest) {
  const std::string_view line = rest.substr(0, rest.find('\n'));
  rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  return line;
}

/// Python indents the members of an exception group with '|'.
std::size_t trace_indent(std::string_view line) { return std::min(line.find_first_not_of(" |"), line.size()); }

std::string without_folders(std::string_view path) { return std::string{path.substr(path.find_last_of("/\\") + 1)}; }

/// Reads `File "/srv/shop.py", line 7, in ship`.
std::string python_frame(std::string_view text, std::string_view source) {
  const std::size_t path_end = text.find("\", line ");
  const std::size_t function = text.find(", in ", path_end);
  if (function == std::string_view::npos) return {};
  return without_folders(text.substr(0, path_end)).append(text.substr(function)).append(": ").append(source);
}

/// Reads `at ship (/srv/shop.js:7:3)` and `at /srv/shop.js:7:3`. The runtime's own calls depend on timing.
std::string javascript_frame(std::string_view text, bool is_innermost) {
  const std::size_t open = text.find('(');
  const std::string_view function = text.substr(0, open == std::string_view::npos ? 0 : open);
  const std::string_view place = text.substr(0, text.rfind(':'));
  const std::size_t line = place.rfind(':');
  if (line == std::string_view::npos || text.find("node:") != std::string_view::npos) return {};
  return std::string{function} + without_folders(is_innermost ? place : place.substr(0, line));
}

}  // namespace

std::string error_origin(std::string_view traceback) {
  std::vector<std::string> frames;
  while (!traceback.empty()) {
    const std::string_view line = take_trace_line(traceback);
    const std::size_t indent = trace_indent(line);
    if (indent == 0) continue;
    const std::string_view text = line.substr(indent);
    std::string frame;
    if (text.starts_with("File \"")) {
      const std::size_t source_indent = trace_indent(traceback);
      frame = python_frame(text, source_indent > indent ? take_trace_line(traceback).substr(source_indent) : "");
    } else if (text.starts_with("at ")) {
      frame = javascript_frame(text, frames.empty());
    }
    // The depth of a recursion does not count.
    if (!frame.empty() && std::ranges::find(frames, frame) == frames.end()) frames.push_back(std::move(frame));
  }
  if (std::ssize(frames) > 2 * frames_at_each_end)
    frames.erase(frames.begin() + frames_at_each_end, frames.end() - frames_at_each_end);
  std::string origin;
  for (const std::string& frame : frames) origin += frame + '\n';
  return origin;
}

}  // namespace hive::core::views
