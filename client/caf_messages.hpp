#pragma once

#include <concepts>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>

#include "client/app.hpp"
#include "client/caf_errors.hpp"
// The library sends the schema's messages too, so a program must see the same definitions of CAF's templates for them.
#include "wire/messages/protobuf_inspect.hpp"

/// Lets the schema's messages travel between the program's actors. Include <hive/caf_operations.hpp> instead.
namespace hive {

namespace v1 {
/// Argument-dependent lookup finds this only for the schema's messages.
void is_schema_message(const google::protobuf::Message* message);
}  // namespace v1

namespace detail {

template <class Message>
concept schema_message = requires(Message* message) {
  is_schema_message(message);
};

/// An actor that answers the request of any operation.
caf::actor spawn_operation_actor(caf::actor_system& system, app& owner);

}  // namespace detail
}  // namespace hive

namespace caf::detail {

/// The program's own protobuf messages keep CAF's definition, which its files without this header see too.
template <std::derived_from<google::protobuf::Message> Message>
requires(!hive::detail::schema_message<Message>) class tuple_vals<Message>
    : public tuple_vals_impl<message_data, Message> {
 public:
  using tuple_vals_impl<message_data, Message>::tuple_vals_impl;
  using tuple_vals_impl<message_data, Message>::copy;
  [[nodiscard]] tuple_vals* copy() const override { return new tuple_vals(*this); }
};

}  // namespace caf::detail
