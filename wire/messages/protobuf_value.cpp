#include "wire/messages/protobuf_value.hpp"

#include <typeinfo>

#include <caf/deserializer.hpp>
#include <caf/serializer.hpp>

#include "wire/messages/protobuf_inspect.hpp"

namespace hive {

caf::type_erased_value_ptr protobuf_value::empty_like(const google::protobuf::Message& prototype) {
  return std::make_unique<protobuf_value>(std::unique_ptr<google::protobuf::Message>(prototype.New()));
}

std::unique_ptr<google::protobuf::Message> copy_of(const google::protobuf::Message& message) {
  std::unique_ptr<google::protobuf::Message> copy(message.New());
  copy->CopyFrom(message);
  return copy;
}

// CAF casts these pointers to the generated type, so they must point to the most derived object.
void* protobuf_value::get_mutable() { return dynamic_cast<void*>(message_.get()); }
const void* protobuf_value::get() const { return dynamic_cast<const void*>(message_.get()); }

caf::rtti_pair protobuf_value::type() const {
  const google::protobuf::Message& message = *message_;
  return {0, &typeid(message)};
}

caf::error protobuf_value::load(caf::deserializer& source) { return v1::inspect(source, *message_); }
caf::error protobuf_value::save(caf::serializer& sink) const { return v1::inspect(sink, *message_); }
std::string protobuf_value::stringify() const { return message_->GetTypeName(); }
caf::type_erased_value_ptr protobuf_value::copy() const { return std::make_unique<protobuf_value>(copy_of(*message_)); }

protobuf_content::protobuf_content(std::unique_ptr<google::protobuf::Message> message) : value_(std::move(message)) {}

void* protobuf_content::get_mutable(std::size_t) { return value_.get_mutable(); }
const void* protobuf_content::get(std::size_t) const noexcept { return value_.get(); }
std::size_t protobuf_content::size() const noexcept { return 1; }
std::uint32_t protobuf_content::type_token() const noexcept {
  return caf::make_type_token<google::protobuf::Message>();
}
caf::rtti_pair protobuf_content::type(std::size_t) const noexcept { return value_.type(); }
caf::error protobuf_content::load(std::size_t, caf::deserializer& source) { return value_.load(source); }
caf::error protobuf_content::save(std::size_t, caf::serializer& sink) const { return value_.save(sink); }
std::string protobuf_content::stringify(std::size_t) const { return value_.stringify(); }
caf::type_erased_value_ptr protobuf_content::copy(std::size_t) const { return value_.copy(); }
protobuf_content* protobuf_content::copy() const { return new protobuf_content(copy_of(value_.message())); }

}  // namespace hive
