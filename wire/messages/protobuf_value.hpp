#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <google/protobuf/message.h>
#include <caf/detail/message_data.hpp>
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

  [[nodiscard]] const google::protobuf::Message& message() const { return *message_; }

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

/// The content of a CAF message whose only element is a protobuf message.
class protobuf_content : public caf::detail::message_data {
 public:
  explicit protobuf_content(std::unique_ptr<google::protobuf::Message> message);

  void* get_mutable(std::size_t) override;
  [[nodiscard]] const void* get(std::size_t) const noexcept override;
  [[nodiscard]] std::size_t size() const noexcept override;
  [[nodiscard]] std::uint32_t type_token() const noexcept override;
  [[nodiscard]] caf::rtti_pair type(std::size_t) const noexcept override;
  caf::error load(std::size_t, caf::deserializer& source) override;
  caf::error save(std::size_t, caf::serializer& sink) const override;
  [[nodiscard]] std::string stringify(std::size_t) const override;
  [[nodiscard]] caf::type_erased_value_ptr copy(std::size_t) const override;
  [[nodiscard]] protobuf_content* copy() const override;

 private:
  protobuf_value value_;
};

}  // namespace hive
