#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hive/v1/worker.pb.h"

// A marker is an object in a JSON payload that stands for a value which exists only when the task runs:
//
//   {"hive_result_of": "fetch", "path": ["rows", 0]}   the result of a needed step, or a part of it
//   {"hive_values_of": "render"}                       the results of a needed array's items, as a list
//   {"hive_item": true}                                the task's item
//
// Markers stay in the stored payload. The leader lists them in each assignment, and marker_resolver replaces them.
namespace hive {

struct marker {
  enum class kind : std::uint8_t { result, values, item };

  kind stands_for = kind::item;
  std::string_view text;               // the whole object
  std::string step;                    // empty for an item
  std::vector<std::string_view> path;  // JSON strings and integers, as they were written
};

/// The marker that begins at `offset`, if there is one. It refers to `payload`.
std::optional<marker> read_marker(std::string_view payload, std::size_t offset);

/// False if the payload certainly has no marker. Does not parse it.
bool may_have_markers(const v1::TaskSpec& spec);

/// Whether a marker in the payload names this step.
bool has_marker_of(const v1::TaskSpec& spec, std::string_view step);

/// Sets `marker_offsets` and `has_marker_lookalikes`. `written` is the payload before its templates were filled in:
/// what a template has inserted is data, whatever it looks like.
void list_markers(std::string_view written, v1::TaskAssignment& assignment);

}  // namespace hive
