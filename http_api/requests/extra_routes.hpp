#pragma once

#include "http_api/requests/api.hpp"

namespace hive::gateway {

// What HTTP has besides the operations of the schema.

/// GET /tasks/{id}/payload and /result, byte for byte with their content type and with ranges; GET /tasks/{id}/logs as
/// text, from an offset and, with `follow=true`, until the task ends.
void add_contents(api& to);

/// GET /files/{tree}/content: one file of a tree, as a download.
void add_file_content(api& to);

/// `wait=30s` for GET /tasks/{id} and GET /plans/{id}: answers when they are final, or after that time as they are
/// then. POST /tasks/wait: answers as soon as one of many tasks is final.
void add_waits(api& to);

/// GET /whoami: the caller's name and scope, and the operations that it may do.
void add_whoami(api& to);

/// GET /openapi.json, and GET / with a page to browse and try the API. `prefix` is the path of the public URL.
void add_documents(api& to, const std::string& version, const std::string& prefix);

/// The value of a duration in the query, taken out; nothing if it is not there. invalid_argument if it is none or above
/// ten minutes.
result<std::optional<std::chrono::milliseconds>> take_duration(query_fields& fields, const std::string& name);

}  // namespace hive::gateway
