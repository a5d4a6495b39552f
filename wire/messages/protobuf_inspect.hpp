#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include <google/protobuf/message_lite.h>
#include <caf/detail/stringification_inspector.hpp>
#include <caf/detail/tuple_vals.hpp>
#include <caf/error.hpp>
#include <caf/meta/load_callback.hpp>
#include <caf/sec.hpp>
#include <caf/type_nr.hpp>

#include "wire/messages/protobuf_value.hpp"

// Found by argument-dependent lookup for every generated type: a protobuf message travels as one byte
// string. A type must also be registered (wire/messages/message_types.cpp).
namespace hive::v1 {

template <class Inspector, std::derived_from<google::protobuf::MessageLite> Message>
typename Inspector::result_type inspect(Inspector& inspector, Message& message) {
  if constexpr (std::is_same_v<Inspector, caf::detail::stringification_inspector>) {
    std::string name = message.GetTypeName();
    return inspector(name);
  } else if constexpr (Inspector::reads_state) {
    std::string bytes;
    message.SerializeToString(&bytes);
    return inspector(bytes);
  } else {
    std::string bytes;
    auto parse = [&]() -> caf::error {
      if (message.ParseFromString(bytes)) return {};
      return caf::make_error(caf::sec::invalid_argument, "malformed " + message.GetTypeName());
    };
    return inspector(bytes, caf::meta::load_callback(parse));
  }
}

}  // namespace hive::v1

// CAF's templates cost about 0.15 s of compile time for each message type in each source file. These specializations
// give the same results without that cost. They are in this header because no protobuf message can be sent without it.
namespace caf {

/// What make_message() creates for one protobuf message.
template <std::derived_from<google::protobuf::Message> Message>
class detail::tuple_vals<Message> final : public hive::protobuf_content {
 public:
  explicit tuple_vals(Message message)
      : protobuf_content(std::unique_ptr<google::protobuf::Message>(new Message(std::move(message)))) {}
};

/// CAF would search its built-in types to find that this is none of them.
template <class Message>
requires std::is_convertible_v<Message*, google::protobuf::Message*>
struct type_nr<Message, false> {
  static constexpr std::uint16_t value = 0;
};

}  // namespace caf
