#include "client/calls/call_identity.hpp"

#include <array>
#include <string_view>

#include <sys/random.h>

#include "base/hex_text.hpp"
#include "base/random.hpp"

namespace hive {
namespace {

const google::protobuf::FieldDescriptor* call_identity_field(const google::protobuf::Descriptor& request) {
  return request.FindFieldByName("call_identity");
}

}  // namespace

bool takes_call_identity(const google::protobuf::Descriptor& request) {
  return call_identity_field(request) != nullptr;
}

const v1::CallIdentity* find_call_identity(const google::protobuf::Message& request) {
  const auto* const field = call_identity_field(*request.GetDescriptor());
  if (field == nullptr) return nullptr;
  return dynamic_cast<const v1::CallIdentity*>(&request.GetReflection()->GetMessage(request, field));
}

void set_call_identity(google::protobuf::Message& request, const v1::CallIdentity& identity) {
  const auto* const field = call_identity_field(*request.GetDescriptor());
  if (identity.id().empty()) return request.GetReflection()->ClearField(&request, field);
  request.GetReflection()->MutableMessage(&request, field)->CopyFrom(identity);
}

// Not from a generator in this process: a fork would repeat its ids, and the node would skip one of two calls.
std::string new_call_id() {
  std::array<char, 16> bytes{};
  if (::getrandom(bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()))
    return to_hex(std::string_view{bytes.data(), bytes.size()});
  return to_hex(system_random(), 16) + to_hex(system_random(), 16);
}

}  // namespace hive
