#include "wire/messages/any_message.hpp"

#include <map>
#include <stdexcept>

#include <caf/make_message.hpp>

#include "wire/messages/message_types.hpp"

namespace hive {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::Message;
using packer = caf::message (*)(const Message&);

template <class Type>
caf::message pack_as(const Message& message) {
  return caf::make_message(static_cast<const Type&>(message));
}

template <class... Types>
std::map<const Descriptor*, packer> make_packers(wire_type_list<Types...>) {
  return {{Types::descriptor(), &pack_as<Types>}...};
}

template <class Type>
bool unpack_as(const caf::message& content, std::unique_ptr<Message>& into) {
  if (!content.match_elements<Type>()) return false;
  into = std::make_unique<Type>(content.get_as<Type>(0));
  return true;
}

template <class... Types>
std::unique_ptr<Message> unpack_any(const caf::message& content, wire_type_list<Types...>) {
  std::unique_ptr<Message> message;
  static_cast<void>((unpack_as<Types>(content, message) || ...));
  return message;
}

}  // namespace

caf::message pack_message(const Message& message) {
  static const auto packers = make_packers(wire_types{});
  const auto found = packers.find(message.GetDescriptor());
  if (found == packers.end()) throw std::invalid_argument(message.GetTypeName() + " is no wire type");
  return found->second(message);
}

std::unique_ptr<Message> unpack_message(const caf::message& content) { return unpack_any(content, wire_types{}); }

}  // namespace hive
