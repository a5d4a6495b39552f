#include "base/external_inputs.hpp"

#include <algorithm>
#include <filesystem>
#include <set>
#include <tuple>
#include <utility>

#include "base/hex_text.hpp"
#include "base/json_scanner.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive {
namespace {

constexpr std::size_t location_bytes_max = 4'096;
/// Also bounds how often a search reads one byte of a text.
constexpr std::ptrdiff_t location_slashes_max = 64;
/// With more inputs, their data stamps would not fit into a result of 1 MiB. Without them, another resolved path, a
/// URL's length or path, and a prefix's new objects all count as changes.
constexpr std::size_t data_stamps_max = 29'000;

bool starts_like_location(std::string_view text) {
  return text.starts_with('/') || text.starts_with("https://") || text.starts_with("http://") ||
         text.starts_with("s3://");
}

/// Takes the \uXXXX escapes from the start of `text`, and decodes them. JSON within JSON has several backslashes.
std::string take_unicode_escapes(std::string_view& text) {
  constexpr std::size_t escape_bytes = 5;
  std::string escapes;
  while (text.starts_with('\\')) {
    const std::size_t start = std::min(text.find_first_not_of('\\'), text.size());
    const std::string_view one = text.substr(start, escape_bytes);
    if (one.size() != escape_bytes || one.front() != 'u' || !is_lower_hex(to_lower(one.substr(1)))) break;
    escapes.append("\\").append(one);
    text.remove_prefix(start + escape_bytes);
  }
  return escapes.empty() ? escapes : json_string_value('"' + escapes + '"');
}

bool starts_with_separator(std::string_view text) {
  return text.empty() || std::string_view{" \t\n,;|&<>)]}"}.find(text.front()) != std::string_view::npos;
}

/// The length of the URL at the start of `text`, which has at least `length` bytes. `&` goes on only within a query.
std::size_t url_length(std::string_view text, std::size_t length) {
  text = text.substr(0, location_bytes_max + 1);
  for (; length < text.size() && text[length] != '`'; ++length) {
    const bool joins_query = text[length] == '&' && !starts_with_separator(text.substr(length + 1));
    if (!joins_query && starts_with_separator(text.substr(length))) break;
  }
  return length;
}

std::string digits_or_none(std::string_view word, std::size_t digits) {
  return word.size() == digits && is_lower_hex(word) ? std::string{word} : no_fingerprint;
}

bool has_data_stamps(const input_list& inputs) { return !inputs.empty() && !inputs.front().data_stamp.empty(); }

/// It begins with a sign that no location begins with, because the SDKs take the start of each line for one.
std::string detail_line_of(const external_input& input) {
  if (input.data_stamp.empty()) return {};
  return "= " + input.data_stamp + (input.is_old ? "" : " guarded") + (input.is_listed ? " listed" : "") +
         (input.is_carried ? " carried" : "") + '\n';
}

void read_detail_line(std::string_view line, external_input& input) {
  const auto words = split_words(line, " ");
  if (words.size() < 2) return;
  input.data_stamp = words[1];
  input.is_old = std::ranges::count(words, "guarded") == 0;
  input.is_listed = std::ranges::count(words, "listed") != 0;
  input.is_carried = std::ranges::count(words, "carried") != 0;
}

}  // namespace

std::string location_fault(std::string_view text) {
  if (!starts_like_location(text)) return "must be an absolute path, or an https://, http:// or s3:// URL";
  if (text.size() > location_bytes_max || std::ranges::count(text, '/') > location_slashes_max)
    return "can have at most 4096 bytes and 64 slashes";
  const bool has_control = std::ranges::any_of(text, [](unsigned char one) { return one < ' '; });
  return has_control ? "cannot contain a control character" : "";
}

bool external_input::contains(std::string_view other) const {
  if (!other.starts_with(location)) return false;
  const std::string rest = (location.ends_with('/') ? "/" : "") + std::string{other.substr(location.size())} + '/';
  return rest.starts_with('/') && rest.find("/../") == std::string::npos;
}

std::string shown_location(std::string_view location) {
  if (!location.starts_with("http") || !is_url(location)) return std::string{location};
  const std::size_t end = location.find_first_of("?#");
  std::string shown{location.substr(0, end)};
  const std::size_t host = std::min(shown.find("://"), shown.size()) + 3;
  const std::size_t at = shown.rfind('@', shown.find('/', host));
  if (at != std::string::npos && at >= host) shown.replace(host, at - host, "***");
  return end == std::string_view::npos ? shown : shown + location[end] + "***";
}

bool is_s3_prefix(std::string_view location) {
  return location.starts_with("s3://") && (location.ends_with('/') || std::ranges::count(location, '/') == 2);
}

std::string name_in_location(std::string_view location) {
  if (is_url(location) && location.starts_with("http")) location = location.substr(0, location.find_first_of("?#"));
  location = trim(location, "/");
  return std::string{location.substr(location.rfind('/') + 1)};
}

std::string absolute_location(const std::string& folder, const std::string& written) {
  if (written.empty() || written.starts_with('/') || is_url(written)) return written;
  std::error_code unknown;
  std::filesystem::path path;
  // Links keep their names, because tools look for an index beside the link. Only `..` has to resolve them.
  for (const auto& part : std::filesystem::absolute(std::filesystem::path{folder} / written, unknown)) {
    if (part == "..") {
      path = std::filesystem::weakly_canonical(path, unknown).parent_path();
    } else if (part != "." && !part.empty()) {
      path /= part;
    }
  }
  return path.string();
}

void sort_inputs(input_list& inputs) {
  std::stable_sort(inputs.begin(), inputs.end(), [](const external_input& one, const external_input& other) {
    return std::tie(one.location, other.is_by_content) < std::tie(other.location, one.is_by_content);
  });
  for (std::size_t i = inputs.size(); i-- > 1;) {
    if (inputs[i].is_listed && inputs[i].location == inputs[i - 1].location) inputs[i - 1].is_listed = true;
  }
  const auto is_same = [](const auto& one, const auto& other) { return one.location == other.location; };
  inputs.erase(std::unique(inputs.begin(), inputs.end(), is_same), inputs.end());
}

std::string write_input_list(const input_list& inputs) {
  return join(inputs, "", [](const external_input& one) {
    return one.location + (one.is_by_content ? "\tcontent\t" : "\t\t") + one.fingerprint + '\t' + one.stamp + '\n' +
           detail_line_of(one);
  });
}

input_list read_input_list(std::string_view text) {
  input_list inputs;
  for (const std::string_view line : split(text, '\n')) {
    const auto cells = split(line, '\t');
    if (cells.size() == 1 && line.starts_with('=') && !inputs.empty()) read_detail_line(line, inputs.back());
    if (cells.size() != 4) continue;
    inputs.push_back({std::string{cells[0]}, !cells[1].empty(), std::string{cells[2]}, std::string{cells[3]}});
  }
  return inputs;
}

std::string write_fingerprints(const input_list& inputs, const input_list& files) {
  const bool with_data = has_data_stamps(inputs) && inputs.size() <= data_stamps_max;
  const std::string lines = join(inputs, "", [with_data](const external_input& one) {
    return one.fingerprint + ' ' + one.stamp + (with_data ? ' ' + one.data_stamp : "") + '\n';
  });
  return files.empty() ? lines : lines + '\n' + write_input_list(files);
}

input_list read_fingerprints(std::string_view text, input_list& inputs) {
  const bool wants_data = has_data_stamps(inputs);
  const std::size_t end = wants_data ? std::min(text.find("\n\n"), text.size()) : text.size();
  auto words = split_words(text.substr(0, end), " \n");
  const std::size_t width = wants_data && words.size() == 3 * inputs.size() ? 3 : 2;
  if (words.size() != width * inputs.size()) words.assign(width * inputs.size(), {});
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    inputs[i].fingerprint = digits_or_none(words[width * i], fingerprint_digits);
    inputs[i].stamp = digits_or_none(words[(width * i) + 1], stamp_digits);
    if (width == 3) inputs[i].data_stamp = digits_or_none(words[(width * i) + 2], stamp_digits);
  }
  return read_input_list(text.substr(end));
}

std::string without_quoting(std::string_view text) {
  std::string bare;
  while (!text.empty()) {
    const std::size_t plain = std::min(text.find('\\'), text.size());
    bare += text.substr(0, plain);
    text.remove_prefix(plain);
    bare += take_unicode_escapes(text);
    if (!text.starts_with('\\')) continue;
    text.remove_prefix(std::min(text.find_first_not_of('\\'), text.size()));
    if (!text.starts_with('n') && !text.starts_with('t')) continue;
    bare += ' ';
    text.remove_prefix(1);
  }
  std::erase_if(bare, [](char one) { return one == '\'' || one == '"' || one == '\\'; });
  return bare;
}

input_index::input_index(input_list inputs) {
  entries_.reserve(inputs.size());
  for (external_input& input : inputs) entries_.push_back({without_quoting(input.location), std::move(input)});
  std::stable_sort(entries_.begin(), entries_.end(), [](const entry& one, const entry& other) {
    return std::tie(one.bare, one.input.location) < std::tie(other.bare, other.input.location);
  });
}

const external_input* input_index::at(std::string_view location) const {
  const std::string bare = without_quoting(location);
  const auto found = std::partition_point(entries_.begin(), entries_.end(), [&](const entry& one) {
    return one.bare == bare ? one.input.location < location : one.bare < bare;
  });
  return found != entries_.end() && found->input.location == location ? &found->input : nullptr;
}

std::vector<const input_index::entry*> input_index::prefixes_of(std::string_view text) const {
  std::vector<const entry*> found;
  // These entries agree with the text in their first `length` bytes.
  const entry* first = entries_.data();
  const entry* last = first + entries_.size();
  for (std::size_t length = 0;; ++length) {
    for (; first != last && first->bare.size() == length; ++first) found.push_back(first);
    if (first == last || length == text.size()) return found;
    const auto wanted = static_cast<unsigned char>(text[length]);
    const auto byte_of = [length](const entry& one) { return static_cast<unsigned char>(one.bare[length]); };
    if (byte_of(*first) == wanted && byte_of(*(last - 1)) == wanted) continue;
    first = std::partition_point(first, last, [&](const entry& one) { return byte_of(one) < wanted; });
    last = std::partition_point(first, last, [&](const entry& one) { return byte_of(one) == wanted; });
  }
}

void input_index::find_in(std::string_view text, input_list& found) const {
  if (entries_.empty() || text.find('/') == std::string_view::npos) return;
  const std::string bare = without_quoting(text);
  std::set<const entry*> named;
  std::size_t url_end = 0;  // of the last longer URL, so that no byte is searched twice
  for (std::size_t start = 0; start < bare.size(); start = bare.find_first_of("/hs", start + 1)) {
    const std::string_view rest = std::string_view{bare}.substr(start);
    const auto matches = prefixes_of(rest);
    if (matches.empty()) continue;
    const std::size_t longest = matches.back()->bare.size();
    const bool is_whole = starts_with_separator(rest.substr(longest));
    for (const entry* const match : matches) {
      if (!is_whole || match->bare.size() == longest) named.insert(match);
    }
    const auto is_single_url = [](const entry* one) {
      return is_url(one->input.location) && !is_s3_prefix(one->input.location);
    };
    if (start < url_end || !std::ranges::all_of(matches, is_single_url)) continue;
    const std::size_t length = url_length(rest, longest);
    if (length == longest) continue;
    url_end = start + length;
    found.push_back({as_utf8(std::string{rest.substr(0, length)}), false, no_fingerprint, no_fingerprint});
  }
  for (const entry* const one : named) found.push_back(one->input);
}

}  // namespace hive
