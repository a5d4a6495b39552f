#pragma once

#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "base/result.hpp"
#include "wire/http/exchange.hpp"
#include "wire/schema/operations.hpp"

namespace hive::gateway {

// Conditional requests of RFC 9110. An ETag is "REVISION-HASH": a change asks for the revision of the thing, whoever
// polls for the whole answer, which also has what is not part of the thing itself, such as a worker's last heartbeat.

/// Sets `expected_revision` to what If-Match asks for, unless the body has set it. invalid_argument if that is no ETag,
/// or `target` has no such field.
result<void> add_condition(const http::request& request, google::protobuf::Message& target);

/// Whether the operation shows a task, plan or worker, which has a revision.
bool has_tag(const schema::operation& what);
/// Gives the answer about such a thing its ETag, and leaves only that (status 304) if the client named it in
/// `if_none_match`. Does nothing for other answers.
void set_tag(http::answer& answer, const google::protobuf::Message& thing, std::string_view if_none_match);
/// The same with `prefix` in the place of a revision.
void set_tag_of_body(http::answer& answer, const std::string& prefix, std::string_view if_none_match);

}  // namespace hive::gateway
