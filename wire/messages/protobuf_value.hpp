#pragma once

#include <memory>
#include <string>

#include <google/protobuf/message.h>
#include <caf/type_erased_value.hpp>

namespace hive {

/// A copy of the same generated type.
std::unique_ptr<google::protobuf::Message> copy_of(const google::protobuf::Message& message);

/// A protobuf message of any generated type, as an element of a CAF message. Handlers see it as its generated type.
/// CAF's own value class is a template, and instantiating it for every wire type is slow to compile.
class protobuf_value final : public caf::type_erased_value {
 public:
  /// An empty message of the type of `prototype`.
  static caf::type_erased_value_ptr empty_like(const google::protobuf::Message& prototype);

  explicit protobuf_value(std::unique_ptr<google::protobuf::Message> message) : message_(std::move(message)) {}

  void* get_mutable() override;
  [[nodiscard]] const void* get() const override;
  [[nodiscard]] caf::rtti_pair type() const override;
  caf::error load(caf::deserializer& source) override;
  caf::error save(caf::serializer& sink) const override;
  [[nodiscard]] std::string stringify() const override;
  [[nodiscard]] caf::type_erased_value_ptr copy() const override;

 private:
  std::unique_ptr<google::protobuf::Message> message_;
};

}  // namespace hive
