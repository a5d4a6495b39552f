#include "http_api/requests/admitted_caller.hpp"

#include "client/calls/request_caller.hpp"
#include "wire/schema/access.hpp"

namespace hive::gateway {

v1::Caller scoped_caller(const gate::identity& who) {
  return who.has_scope() ? without_claims(schema::caller_of(who)) : v1::Caller{};
}

}  // namespace hive::gateway
