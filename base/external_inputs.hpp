#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

/// External inputs: files and folders on a shared disk, and URLs, which steps read themselves. Nodes and hive-worker
/// exchange them in the forms below. The rules use these functions, so their results must not change.
namespace hive {

/// The content type of a `process` task that takes fingerprints. Its payload is a list of inputs.
inline constexpr const char* input_list_type = "text/vnd.hive.external-inputs";
/// The member of a command's result that names an input which had changed when the command ended.
inline constexpr const char* changed_input_member = "changed_input";
/// Stands for the fingerprint or the stamp of an input whose changes cannot be noticed.
inline constexpr const char* no_fingerprint = "-";

/// With these sizes, the fingerprints of a plan fit into a result of 1 MiB.
inline constexpr std::size_t external_inputs_max = 40'000;
inline constexpr std::size_t fingerprint_digits = 16;
inline constexpr std::size_t stamp_digits = 8;

struct external_input {
  std::string location;  // an absolute path or a URL
  bool is_by_content = false;
  std::string fingerprint = {};  // empty until it is taken
  std::string stamp = {};        // a hash of the metadata, which is quick to take again
  /// Like `stamp`, but without what can differ while the data stays the same, such as a resolved path. Empty if the
  /// node has not asked for it, and no_fingerprint until a worker has given it. The flags below need it.
  std::string data_stamp = {};
  bool is_listed = false;   // it is a folder whose files become inputs too, for `foreach`
  bool is_carried = false;  // a step has it only through the results of earlier steps
  /// A stored list from before 2.0 lacks the word "guarded". A worker of 1.4.0 then takes another kind of fingerprint.
  bool is_old = false;

  /// Whether `other` is this input, or lies within it.
  [[nodiscard]] bool contains(std::string_view other) const;
};
using input_list = std::vector<external_input>;

inline bool is_url(std::string_view location) {
  return !location.starts_with('/') && location.find("://") != std::string_view::npos;
}

/// Why the text cannot name an external input; empty if it can.
std::string location_fault(std::string_view text);

/// The location for a message: a web URL without its user, password and query, which may be secrets.
std::string shown_location(std::string_view location);

/// Whether the location is an s3:// URL that stands for all objects below it.
bool is_s3_prefix(std::string_view location);

/// The last name in a path or URL.
std::string name_in_location(std::string_view location);

/// For clients: a relative path as seen from `folder`, which may itself be relative to the current folder. Other
/// locations stay as they are.
std::string absolute_location(const std::string& folder, const std::string& written);

/// Sorts by location and drops repeats. An input is checked by its content, or listed, if any of its repeats is.
void sort_inputs(input_list& inputs);

/// One line for each input, and a second one if it has a data stamp. Reading skips malformed lines.
std::string write_input_list(const input_list& inputs);
input_list read_input_list(std::string_view text);

/// The result of the task that takes fingerprints: a line for each input, without its location. The `files` of
/// listed folders follow after an empty line. Data stamps are left out if there are too many inputs for them.
std::string write_fingerprints(const input_list& inputs, const input_list& files = {});
/// If the text does not fit the list, no input has a fingerprint. Returns the files, which the caller must check. Data
/// stamps and files are read only if the inputs ask for data stamps.
input_list read_fingerprints(std::string_view text, input_list& inputs);

/// Shell quoting and JSON add only quotes and backslashes to a location, so a search ignores those on both sides.
std::string without_quoting(std::string_view text);

/// Finds the inputs that a text names, also within shell quotes and JSON strings.
class input_index {
 public:
  explicit input_index(input_list inputs);

  /// The input with exactly this location, or null.
  [[nodiscard]] const external_input* at(std::string_view location) const;
  /// Appends each input whose location occurs in `text`, even as the start of a longer path, unless that longer path is
  /// an input itself. Takes time in proportion to the text, and to the logarithm of the number of inputs.
  /// A URL says nothing about a longer one, so that one is appended too, without a fingerprint.
  void find_in(std::string_view text, input_list& found) const;

 private:
  struct entry {
    std::string bare;  // the location without quoting
    external_input input;
  };
  /// The entries that `text` starts with, shortest first.
  [[nodiscard]] std::vector<const entry*> prefixes_of(std::string_view text) const;

  std::vector<entry> entries_;  // sorted by `bare`, then by location
};

}  // namespace hive
