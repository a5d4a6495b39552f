#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.hpp"
#include "hive/v1/status.pb.h"

namespace hive {

/// Process exit status for a command line that ended with `code`: 0 for none, else 10 + the code.
int exit_status(errc code);

/// HTTP status for `code`.
int http_status(errc code);

/// The `field` of a refused registration that will be accepted once all members run a newer release. A new cluster
/// also refuses for a moment, until it has agreed on its rules level, so workers keep trying.
inline constexpr const char* rules_level_field = "rules_level";
/// The `field` of the refusal of a request whose type the node does not know.
inline constexpr const char* request_type_field = "request_type";

v1::Status to_status(const error& failure);
error to_error(const v1::Status& status);
inline bool is_ok(const v1::Status& status) { return status.code() == v1::ERROR_CODE_UNSPECIFIED; }

}  // namespace hive
