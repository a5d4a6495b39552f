#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "base/packed_plan.hpp"
#include "http_api/requests/api.hpp"
#include "wire/schema/json_reader.hpp"

namespace hive::gateway {

// Between an HTTP request about one thing and the messages of the schema, which are about many.

/// The field that a request is about, if that is a message: body and path are its fields. nullptr: those of the
/// request.
const google::protobuf::FieldDescriptor* message_item(const schema::operation& what);

/// The field of a response that has an outcome for each item of its request; nullptr if there is none.
const google::protobuf::FieldDescriptor* find_outcomes(const google::protobuf::Descriptor& response);

/// Of the bodies that Operation.raw_request and Operation.raw_response describe.
inline constexpr const char* raw_content_type = "application/octet-stream";

/// Most items of a list that is the body of a request.
inline constexpr std::size_t items_max = 1'000;
/// Whether the body may be a list of what it is about.
bool takes_list(const schema::operation& what);

/// Whether the operation makes something new, which status 201 tells.
bool is_created(const schema::operation& what);

/// The JSON of the body; an empty object if there is none.
std::string_view body_of(const http::request& request);

struct operation_request {
  message_ptr message;
  bool is_list = false;                     // the body was a list: the answer tells of each item
  std::unique_ptr<packed_plan> steps;       // of a plan, whose message has none
  std::function<bool()> is_abandoned = {};  // as in channel::call
};

/// The request message from path, query and body. invalid_argument names the field.
result<operation_request> make_request(const schema::operation& what, const api_call& call,
                                       const request_limits& limits);

/// The response as JSON; of one about a single item that item alone, or its failure. `if_none_match`: as set_tag.
void answer_response(const http::exchange_ptr& exchange, const schema::operation& what,
                     const google::protobuf::Message& response, bool is_list, std::string_view if_none_match);

/// The single item of a response with a list of `items`: its part ("task"), or itself; its failure if it has one.
/// `response` if it has no items.
result<const google::protobuf::Message*> only_item(const google::protobuf::Message& response);

}  // namespace hive::gateway
