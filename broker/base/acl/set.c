/* set.c - see set.h. */
#include "broker/base/acl/set.h"

#include "broker/base/acl/principals.h"
#include "common/check.h"
#include "common/siphash.h"

enum ring_kind { BY_NAME, BY_NAME_AND_HOST, RING_KINDS };

struct acl_link {
    int32_t previous, next;
};

struct acl_rings {
    struct map firsts;          /* It maps a hash to the position of its ring's first ACL, plus one. */
    VEC(struct acl_link) links; /* There is one for each ACL of the set, at the same position. */
};

struct acl_index {
    struct acl_rings rings[RING_KINDS];
    int32_t group_acl_count;
};

/* ---- the index ---- */

static bool matches_by_text(struct str host)
{
    return !str_is(host, "*") && !str_has_char(host, '/') && !str_has_char(host, ':');
}

static int64_t hash_of(enum ring_kind kind, struct str key, struct str host)
{
    uint64_t of_name[2], of_both[2];
    siphash128((const uint64_t[2]){0}, key.data, (size_t)key.size, of_name);
    if (kind == BY_NAME || !matches_by_text(host))
        return (int64_t)of_name[0];

    siphash128(of_name, host.data, (size_t)host.size, of_both);
    return (int64_t)of_both[0];
}

static int64_t hash_at(const struct acl_set *set, enum ring_kind kind, int32_t at)
{
    const struct acl *acl = &set->list.items[at];
    struct user_group group;
    return hash_of(kind, acl_principal_key(acl->principal, &group), acl->host);
}

static int32_t first_of(const struct acl_rings *rings, int64_t hash)
{
    return (int32_t)(intptr_t)map_get_int(&rings->firsts, hash) - 1;
}

static void set_first(struct acl_rings *rings, int64_t hash, int32_t at)
{
    map_put_int(&rings->firsts, hash, (void *)((intptr_t)at + 1));
}

static void link_at(struct acl_set *set, int32_t at)
{
    set->index->group_acl_count += acl_principal_is_group(set->list.items[at].principal);

    for (enum ring_kind kind = BY_NAME; kind < RING_KINDS; kind++) {
        struct acl_rings *rings = &set->index->rings[kind];
        if (rings->links.count == (size_t)at)
            vec_push(&rings->links, (struct acl_link){0});

        struct acl_link *links = rings->links.items;
        int64_t hash = hash_at(set, kind, at);
        int32_t first = first_of(rings, hash);
        if (first < 0) {
            links[at] = (struct acl_link){at, at};
            set_first(rings, hash, at);
        } else {
            links[at] = (struct acl_link){links[first].previous, first};
            links[links[at].previous].next = at;
            links[first].previous = at;
        }
    }
}

static void unlink_at(struct acl_set *set, int32_t at)
{
    set->index->group_acl_count -= acl_principal_is_group(set->list.items[at].principal);

    for (enum ring_kind kind = BY_NAME; kind < RING_KINDS; kind++) {
        struct acl_rings *rings = &set->index->rings[kind];
        struct acl_link *links = rings->links.items;
        struct acl_link link = links[at];
        links[link.previous].next = link.next;
        links[link.next].previous = link.previous;

        int64_t hash = hash_at(set, kind, at);
        if (link.next == at)
            map_remove_int(&rings->firsts, hash);
        else if (first_of(rings, hash) == at)
            set_first(rings, hash, link.next);
    }
}

static void drop_index(struct acl_set *set)
{
    for (enum ring_kind kind = BY_NAME; set->index && kind < RING_KINDS; kind++) {
        map_free(&set->index->rings[kind].firsts);
        vec_free(&set->index->rings[kind].links);
    }
    mem_free(set->index);
    set->index = NULL;
}

/* ---- searching ---- */

bool acl_set_may_have_groups(const struct acl_set *set)
{
    return !set->index || set->index->group_acl_count > 0;
}

struct acl_search acl_set_search(const struct acl_set *set, struct str key, struct str host)
{
    if (!set->index || key.size < 0)
        return (struct acl_search){.set = set, .next = set->list.count ? 0 : -1};

    enum ring_kind kind = host.size < 0 ? BY_NAME : BY_NAME_AND_HOST;
    const struct acl_rings *rings = &set->index->rings[kind];
    int32_t first = first_of(rings, hash_of(kind, key, host));
    return (struct acl_search){.set = set, .ring = rings->links.items, .first = first, .next = first};
}

const struct acl *acl_search_next(struct acl_search *search)
{
    int32_t at = search->next;
    if (at < 0)
        return NULL;

    int32_t next = search->ring ? search->ring[at].next : at + 1;
    int32_t end = search->ring ? search->first : (int32_t)search->set->list.count;
    search->next = next == end ? -1 : next;
    return &search->set->list.items[at];
}

static const struct acl *find(const struct acl_set *set, const struct acl *acl)
{
    struct user_group group;
    struct acl_search search = acl_set_search(set, acl_principal_key(acl->principal, &group), acl->host);
    for (const struct acl *one; (one = acl_search_next(&search));)
        if (one->operation == acl->operation && one->permission == acl->permission &&
            str_eq(one->principal, acl->principal) && str_eq(one->host, acl->host))
            return one;
    return NULL;
}

bool acl_set_has(const struct acl_set *set, const struct acl *acl)
{
    return find(set, acl) != NULL;
}

/* ---- changing ---- */

/* One allocation holds the texts of an ACL, and `principal` is its start. */
static void append(struct acl_set *set, struct acl acl)
{
    size_t size = (size_t)acl.principal.size + (size_t)acl.host.size;
    bool is_group = acl_principal_is_group(acl.principal);
    char *text = mem_alloc(size + (is_group ? USER_GROUP_SIZE : 1));
    if (is_group)
        *(struct user_group *)(text + size) = acl_group_of(acl.principal);

    memcpy(text, acl.principal.data, (size_t)acl.principal.size);
    memcpy(text + acl.principal.size, acl.host.data, (size_t)acl.host.size);
    acl.name.data = set->name;
    acl.principal.data = text;
    acl.host.data = text + acl.principal.size;
    vec_push(&set->list, acl);
    if (set->list.count <= ACL_SET_SCANNED_MAX)
        return;

    if (!set->index)
        set->index = mem_zalloc(sizeof *set->index);
    for (size_t at = set->index->rings[BY_NAME].links.count; at < set->list.count; at++)
        link_at(set, (int32_t)at);
}

static void free_texts(const struct acl *acl)
{
    mem_free((char *)(uintptr_t)acl->principal.data);
}

void acl_set_add(struct acl_set *set, const struct acl *acl)
{
    verify(set->refs == 1);
    verify(!find(set, acl));

    acl_digest_toggle(&set->digest, acl);
    append(set, *acl);
}

static void replace_with_last(struct acl_set *set, int32_t at)
{
    int32_t last = (int32_t)set->list.count - 1;
    unlink_at(set, at);
    if (at != last) {
        unlink_at(set, last);
        set->list.items[at] = set->list.items[last];
        link_at(set, at);
    }

    set->list.count--;
    for (enum ring_kind kind = BY_NAME; kind < RING_KINDS; kind++)
        set->index->rings[kind].links.count--;
}

void acl_set_remove(struct acl_set *set, const struct acl *acl)
{
    const struct acl *found = find(set, acl);
    verify(set->refs == 1);
    verify(found != NULL);

    struct acl removed = *found;
    int32_t at = (int32_t)(found - set->list.items);
    if (set->index)
        replace_with_last(set, at);
    else
        vec_remove(&set->list, at);
    if (set->list.count <= ACL_SET_SCANNED_MAX)
        drop_index(set);

    acl_digest_toggle(&set->digest, &removed);
    free_texts(&removed);
}

struct acl_set *acl_set_new(struct str name)
{
    struct acl_set *set = mem_zalloc(sizeof *set);
    set->refs = 1;
    set->has_group_digests = true;
    set->name = mem_copy_text(name.data, (size_t)name.size);
    return set;
}

struct acl_set *acl_set_copy(const struct acl_set *set)
{
    struct acl_set *copy = acl_set_new(str_of(set->name));
    copy->digest = set->digest;
    for (size_t i = 0; i < set->list.count; i++)
        append(copy, set->list.items[i]);
    return copy;
}

void acl_set_unref(struct acl_set *set)
{
    if (--set->refs > 0)
        return;

    for (size_t i = 0; i < set->list.count; i++)
        free_texts(&set->list.items[i]);
    drop_index(set);
    vec_free(&set->list);
    mem_free(set->name);
    mem_free(set);
}
