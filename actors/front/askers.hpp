#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <google/protobuf/repeated_ptr_field.h>
#include <caf/actor_control_block.hpp>

#include "actors/context/service_context.hpp"
#include "hive/v1/call.pb.h"

namespace hive {

/// Who asked for the changes of one request, as it is kept with them: whom the gate let in at the sender's connection,
/// or, if that is a node, on whose behalf it says that it asks. Nobody within the node itself.
class askers {
 public:
  askers() = default;

  /// Of the message that `self` has in hand.
  template <class Self, class Request>
  askers(Self* self, const service_context& context, const Request& request)
      : askers(self->current_sender(), context, request.on_behalf_of()) {
    if constexpr (requires { request.call_identity(); }) {
      if (!request.call_identity().id().empty()) call_ = request.call_identity();
    }
    if constexpr (requires { request.caller(); }) {
      if (request.has_caller()) caller_ = request.caller();
    }
  }

  /// The call that the request is a try of, for ledger_request::call. Nothing if the client gave it no id.
  [[nodiscard]] const std::optional<v1::CallIdentity>& call() const { return call_; }

  /// For the item at this place.
  [[nodiscard]] const std::string& of(int item = 0) const {
    const auto place = static_cast<std::size_t>(item);
    return place < others_.size() ? others_[place] : others_.size() == 1 ? others_.front() : sender_;
  }

  /// What limits or extends the caller's role, as check_caller() has left it.
  [[nodiscard]] const std::optional<v1::Caller>& caller() const { return caller_; }

  /// Tells the rules who has asked for the item at this place.
  void sign(v1::Command& command, int item = 0) const {
    command.set_by(of(item));
    if (caller_) *command.mutable_caller() = *caller_;
  }

 private:
  askers(const caf::strong_actor_ptr& sender, const service_context& context,
         const google::protobuf::RepeatedPtrField<std::string>& on_behalf_of);

  std::string sender_;
  std::vector<std::string> others_;
  std::optional<v1::CallIdentity> call_;
  std::optional<v1::Caller> caller_;
};

}  // namespace hive
