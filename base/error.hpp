#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>

/// Errors, without protobuf, so that <hive/hive.hpp> can include them.
namespace hive {

/// Canonical error codes; the values are those of v1::ErrorCode and go over the wire.
enum class errc : std::uint8_t {
  none = 0,
  invalid_argument = 1,
  not_found = 2,
  already_exists = 3,
  failed_precondition = 4,
  resource_exhausted = 5,
  unavailable = 6,
  not_leader = 7,
  deadline_exceeded = 8,
  permission_denied = 9,
  data_loss = 10,
  internal = 11,
};

/// The code's name as users see it ("invalid_argument"); "unknown" for a value outside the enum.
std::string to_string(errc code);

/// An expected failure: what, which and, where one input is to blame, its path. Programs decide by `code` and `field`,
/// never by `message`. If two failures with the same code need different handling, `field` names the cause.
struct error {
  errc code = errc::internal;
  std::string message;
  std::string field;
};

/// "invalid_argument: priority must be ... (field: spec.priority)".
std::string to_string(const error& failure);

/// An error as an exception: a call was refused, or had no answer in time.
class call_error : public std::runtime_error {
 public:
  explicit call_error(error cause);
  [[nodiscard]] errc code() const { return cause_.code; }
  [[nodiscard]] const error& cause() const { return cause_; }

 private:
  error cause_;
};

/// Throws call_error. It is not inline, so that programs without exceptions still compile.
[[noreturn]] void throw_call_error(const error& cause);

}  // namespace hive
