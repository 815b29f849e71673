/* describer.h - who fills in the response to DescribeNode: a component that the handlers do not see. */
#ifndef BROKER_API_ADMIN_DESCRIBER_H
#define BROKER_API_ADMIN_DESCRIBER_H

struct admin;
struct arena;
struct describe_node_request;
struct describe_node_response;

struct node_describer {
    struct admin *owner;
    void (*describe)(struct admin *owner, const struct describe_node_request *request, struct arena *arena,
                     struct describe_node_response *response);
};

#endif
