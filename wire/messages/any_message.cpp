#include "wire/messages/any_message.hpp"

#include <stdexcept>

#include <caf/make_counted.hpp>

#include "wire/messages/message_types.hpp"
#include "wire/messages/protobuf_value.hpp"

namespace hive {

using google::protobuf::Message;

caf::message pack_message(const Message& message) { return pack_message(copy_of(message)); }

caf::message pack_message(std::unique_ptr<Message> message) {
  const Message& packed = *message;
  if (!wire_types().contains(typeid(packed))) throw std::invalid_argument(packed.GetTypeName() + " is not a wire type");
  return caf::message{caf::message::data_ptr{caf::make_counted<protobuf_content>(std::move(message))}};
}

const Message* view_message(const caf::message& content) {
  if (content.size() != 1 || content.type(0).second == nullptr) return nullptr;
  if (!wire_types().contains(*content.type(0).second)) return nullptr;
  // Generated types have a single chain of base classes, so the object begins with its Message.
  return static_cast<const Message*>(content.at(0));
}

Message& edit_message(caf::message& content) { return *static_cast<Message*>(content.get_mutable(0)); }

std::unique_ptr<Message> unpack_message(caf::message content) {
  if (view_message(content) == nullptr) return nullptr;
  Message& packed = edit_message(content);
  std::unique_ptr<Message> taken(packed.New());
  packed.GetReflection()->Swap(&packed, taken.get());
  return taken;
}

}  // namespace hive
