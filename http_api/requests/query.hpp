#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <google/protobuf/message.h>

#include "base/result.hpp"

namespace hive::gateway {

/// Name and value, decoded, in the order in which they stand.
using query_fields = std::vector<std::pair<std::string, std::string>>;

/// "%2F" becomes "/"; invalid_argument for a percent sign without two hexadecimal digits.
result<std::string> decode_url(std::string_view text, bool is_query);

/// "a=1&b=x%20y". invalid_argument as above, or for more than 1,000 fields.
result<query_fields> parse_query(std::string_view text);

/// Takes the field out; empty: it is not there.
std::string take_field(query_fields& fields, std::string_view name);

/// Sets fields of a message from texts. A list may be given as `state=a&state=b`, `state=a,b` or by its own name
/// `states`; labels as `label=key=value`; the fields of a part (such as a filter) as if they were the message's own.
/// invalid_argument names the field.
result<void> set_fields(const query_fields& fields, google::protobuf::Message& message);

}  // namespace hive::gateway
