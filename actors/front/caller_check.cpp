#include "actors/front/caller_check.hpp"

#include "actors/front/basp_bridge.hpp"
#include "actors/front/stale_refusal.hpp"
#include "core/queries/scoped_reads.hpp"
#include "wire/schema/access.hpp"

namespace hive {
namespace {

/// What `sender` may say, or must have said, about the caller.
result<v1::Caller> trusted_caller(const service_context& context, const caf::strong_actor_ptr& sender,
                                  const schema::operation& what, const v1::Caller& named) {
  if (!sender) return v1::Caller{};  // the gate lets no peer with a scope hide its name
  if (sender->node() == sender->home_system->node()) return named;
  const auto who = context.processes->find(wire_id_of(*sender->home_system, sender->node()));
  if (!who && context.processes->has_met_scope())
    return error{errc::unavailable, "the sender's connection has ended", {}};
  if (!who) return v1::Caller{};
  if (who->roles.has_any_of(role::node)) return named;
  if (!who->has_scope()) return v1::Caller{};
  if (auto allowed = schema::authorize(*who, what); !allowed) return allowed.failure();
  return schema::caller_of(*who);
}

/// file_operations checks the scope of these, on a thread that can wait for a member to catch up.
bool reads_file(const google::protobuf::Descriptor* type) {
  return type == v1::GetTreeRequest::descriptor() || type == v1::GetTaskTreeRequest::descriptor() ||
         type == v1::GetPieceRequest::descriptor() || type == v1::GetTaskPieceRequest::descriptor();
}

}  // namespace

result<void> settle_caller(const service_context& context, const caf::strong_actor_ptr& sender,
                           google::protobuf::Message& request) {
  const schema::operation* const what = schema::find_operation(*request.GetDescriptor());
  if (what == nullptr) return {};  // the gate lets only nodes send other messages
  const auto& reflection = *request.GetReflection();
  const auto* const field = request.GetDescriptor()->FindFieldByName("caller");
  const auto& named = field == nullptr ? v1::Caller::default_instance()
                                       : static_cast<const v1::Caller&>(reflection.GetMessage(request, field));
  const auto caller = trusted_caller(context, sender, *what, named);
  if (!caller) return caller.failure();
  if (field == nullptr) return {};
  if (!caller->has_scope() && caller->claims().empty()) {
    reflection.ClearField(&request, field);
    return {};
  }
  reflection.MutableMessage(&request, field)->CopyFrom(*caller);
  if (!caller->has_scope() || reads_file(what->request)) return {};
  const auto refusal = core::check_scoped_request(*context.store->read(), *caller, request);
  if (!refusal) return {};
  return what->rules.kind() == v1::Operation::CHANGE ? unless_stale(context, *refusal) : *refusal;
}

}  // namespace hive
