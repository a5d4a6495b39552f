#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/markers.hpp"
#include "base/result.hpp"
#include "hive/v1/api.pb.h"

namespace hive {

/// The size of a payload with values in place of its markers. It is never stored, so the payload limit does not apply.
inline constexpr std::size_t resolved_payload_bytes_max = std::size_t{64} << 20U;

/// Replaces the markers that an assignment lists by their values, for the node's HTTP sessions and for C++ workers.
/// A value is inserted once and never searched for markers. A marker stays if it names no needed step, or the item of
/// a task that has none. Does no I/O: the caller sends the requests for inputs that did not come with the assignment.
class marker_resolver {
 public:
  /// The next request to send, or nothing once the assignment has its new payload. A failure would repeat in every
  /// attempt, and leaves the assignment as it was.
  using progress = result<std::optional<v1::GetStepInputsRequest>>;

  /// `assignment` must outlive the resolver, and not change meanwhile.
  explicit marker_resolver(v1::TaskAssignment& assignment, std::size_t bytes_max = resolved_payload_bytes_max)
      : assignment_(assignment), bytes_max_(bytes_max) {}
  marker_resolver(const marker_resolver&) = delete;
  marker_resolver& operator=(const marker_resolver&) = delete;

  progress start();
  /// Takes the response to the last request.
  progress take_page(const v1::GetStepInputsResponse& page);

 private:
  /// The markers that name one step.
  struct step_markers {
    std::vector<const marker*> of_result;
    std::vector<const marker*> of_values;
  };

  result<void> take_input(const v1::StepInput& input, bool is_complete);
  result<void> take_item_lines(std::string_view lines, const step_markers& markers);
  result<void> take_items(const step_markers& markers);
  result<void> take_parts(std::string_view value, const std::vector<const marker*>& markers);
  result<void> take_value(const marker& target, std::string_view value);
  [[nodiscard]] bool lacks_need(std::uint32_t index) const;
  progress request_or_finish();
  result<void> finish();
  [[nodiscard]] error too_large() const;

  v1::TaskAssignment& assignment_;
  const std::size_t bytes_max_;
  std::vector<marker> markers_;
  std::vector<std::string> values_;                        // by marker; empty: it has none
  std::size_t bytes_ = 0;                                  // of the payload with these values
  std::optional<v1::TaskResult> raw_;                      // a result that is the whole payload, and not JSON
  std::map<std::string, step_markers, std::less<>> open_;  // by step, until its result has been read
  std::uint32_t need_ = 0;                                 // the next need to request
  std::uint32_t item_ = 0;                                 // the next item of that need
  std::string item_records_;                               // of the array that is being read, each behind a comma
  std::string item_values_;                                // likewise
  std::size_t item_count_ = 0;                             // of its lines so far
  std::map<std::size_t, std::string> output_errors_;       // of its items, by index
};

}  // namespace hive
