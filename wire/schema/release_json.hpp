#pragma once

#include <string>
#include <string_view>

namespace hive::schema {

/// The valid JSON `value` as the HTTP API of release 1.0.0 stored it: numbers rounded to 64-bit integers or doubles,
/// and a repeated key in its first place with its last value. Idempotency keys of that release hold a hash of this
/// form.
std::string as_stored_by_release_1(std::string_view value);

}  // namespace hive::schema
